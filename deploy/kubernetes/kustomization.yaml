# kubectl apply -k deploy/kubernetes
# Three Holdfast nodes over an etcd of their own, each in a zone of its own. Needs two images, made
# from deploy/docker (Dockerfile, Dockerfile.etcd), and two secrets: `holdfast-tls` with tls.crt,
# tls.key and ca.crt, and `holdfast-token` with the key `admin`, a bearer token of at least 16 bytes.
# The certificate must be valid for both clients and servers, and have these names:
#   *.holdfast.holdfast.svc        the nodes (POD.SERVICE.NAMESPACE.svc)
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
    newTag: latest
  - name: holdfast-etcd
    newTag: latest
