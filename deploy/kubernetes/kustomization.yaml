# kubectl apply -k deploy/kubernetes
# For a new cluster, prefer the Helm chart, which needs no separate etcd: docs/operating/kubernetes.md.
# Three Holdfast nodes over an etcd of their own, each in a zone of its own. They need the image of the
# release and that of deploy/docker/Dockerfile.etcd. Push both to your registry, and add its name below as `newName`.
# They also need two secrets: `holdfast-tls` with tls.crt, tls.key and ca.crt, and `holdfast-token` with the key
# `admin`, a bearer token of at least 16 bytes.
# The certificate must be valid for both clients and servers, and have these names:
#   *.holdfast.holdfast.svc        the nodes (POD.SERVICE.NAMESPACE.svc); any certificate with it is a node's
#   holdfast-client                for clients in this namespace
#   holdfast-client.holdfast.svc   for clients in other namespaces
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: holdfast
resources:
  - namespace.yaml
  - etcd.yaml
  - holdfast.yaml
configMapGenerator:
  - name: holdfast-config
    files: [holdfast.toml]
images:
  - name: holdfast
    newTag: 0.4.0
  - name: holdfast-etcd
    newTag: "3.4"
