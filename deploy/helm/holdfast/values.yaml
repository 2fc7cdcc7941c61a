# docs/operating/kubernetes.md explains how to install this chart.

# What the release runs. It cannot be changed between single and cluster later.
#   single   One server with a volume.
#   cluster  Several nodes that each run a member of etcd, unless etcd.endpoints names an external one.
#   agent    An agent on each Kubernetes node, for the servers in agent.endpoints.
#   sidecar  Nothing. A chart that depends on this one includes the agent in its own pods.
mode: single

# The name of the objects. By default it is the release's name, followed by "-holdfast" unless it contains that word.
# The volumes and the default etcd.prefix depend on it, so it cannot be changed later.
fullnameOverride: ""

image:
  # The image is in no public registry. Push it to yours, and name that repository here.
  repository: holdfast
  # By default, the chart's appVersion.
  tag: ""
  # Pins the image, as in "sha256:...". The tag then only labels it.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of the secrets with which the image is pulled. The Jobs have their own account, and so use no others.
  pullSecrets: []

# Lets servers run without TLS or without identities. Use it only for a trial. Anonymous clients have the role user,
# but the command line in a server's own pod is an administrator.
# It also lets agents and an external etcd do without TLS.
insecure: false

# The certificate of the API. A cluster with the built-in etcd generates and renews one by default. Over an external
# etcd, nodes also present it to each other.
tls:
  # Names that a generated or requested certificate needs besides those within the cluster.
  extraDnsNames: []
  # An existing secret with tls.crt, tls.key and ca.crt.
  secretName: ""
  # Or an issuer with which cert-manager creates that secret, such as {name: internal-ca, kind: ClusterIssuer}.
  # It must fill in ca.crt, as the CA issuer does and ACME issuers do not.
  certManager:
    issuerRef: {}
    # The same as tls.extraDnsNames.
    extraDnsNames: []
    clusterDomain: cluster.local

auth:
  # An existing secret that has a key for each identity, with its tokens. Without it, a cluster with the built-in etcd
  # generates a token for each identity, for `admin`, and for that of the ServiceMonitor.
  secretName: ""
  # Each entry is an [[identity]] table of the server's configuration, without its token_file. Pods apply a change within
  # about two minutes, and are replaced only for another first administrator. The generated token of a removed identity
  # is gone for good, so a rollback gives it a new one.
  #   - {name: admin, role: admin}
  #   - {name: billing, namespaces: [payments], allow: [{prefix: orders/, verbs: lock}]}
  identities: []

server:
  # Also serves the Redis protocol, on port 7421. It uses TLS if the other ports do.
  resp: false
  # Further settings, such as {log_level: debug, ttl.recovery: 30s}. docs/reference/configuration.md lists them.
  settings: {}
  # With OnDelete, an upgrade replaces no pod, and each gets the change when you delete it. Set it back afterwards.
  updateStrategy: RollingUpdate
  # Kubernetes does not let an upgrade change these. To grow a volume, edit its PersistentVolumeClaim.
  storage:
    size: 10Gi
    # By default, the cluster's default storage class.
    className: ""
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {memory: 4Gi}

cluster:
  # With the built-in etcd, one upgrade can remove fewer than half of the nodes.
  replicas: 3
  # With the built-in etcd, a pod that is deleted keeps serving for up to this long while the quorum needs it. It
  # then stops regardless.
  stopDelaySeconds: 600
  # No two nodes run where this label has the same value. Over an external etcd, the default is
  # topology.kubernetes.io/zone. With the built-in one, nodes by default spread over the machines and zones that exist.
  topologyKey: ""
  # An existing secret with the tls.crt, tls.key and ca.crt that protect the built-in etcd. By default it is generated.
  # Its CA must sign nothing else. The certificate must be valid for both servers and clients, and have the DNS names
  # holdfast-node and *.NAME-pods.NAMESPACE.svc.
  tlsSecretName: ""

# Except for quotaBytes, these values are for an external etcd.
etcd:
  # Its members, each as HOST:PORT. A release cannot change between an external and the built-in etcd.
  # docs/operating/external-etcd.md says which versions to use.
  endpoints: []
  # The prefix of the cluster's keys. By default it is /holdfast.NAMESPACE.NAME, so that releases can share an etcd.
  prefix: ""
  # The space quota of each member. For an external etcd, this must equal its --quota-backend-bytes.
  quotaBytes: 2GiB
  # A secret with the ca.crt of etcd. To do without TLS, begin the endpoints with http:// instead.
  tlsSecretName: ""
  # Presents tls.crt and tls.key of that secret to etcd.
  clientCertificate: false
  # The user name for etcd, and a secret with the key `password`.
  user: ""
  passwordSecretName: ""

# The agent runs with --insecure, because probes and Prometheus must reach its port 7440, which has no TLS or
# authentication. That port serves no locks, but with --region or rules, whoever reaches it can spend quota.
agent:
  # The servers, each as HOST:PORT. The modes agent and sidecar need at least one.
  endpoints: []
  # A secret with the ca.crt of the servers. To do without TLS, begin the endpoints with http:// instead.
  caSecretName: ""
  # A secret with the agent's token, under the key tokenKey. Whoever can open the socket acts with that token.
  # Without it, each client sends its own.
  tokenSecretName: ""
  tokenKey: token
  # A ConfigMap with files of rate limit rules.
  rulesConfigMap: ""
  # Further flags of `holdfast agent`, such as [--region=eu].
  extraArgs: []
  # The DaemonSet puts its socket in the folder socket/ below this path, and its state in state/.
  hostPath: /run/holdfast
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# The service for clients. Those outside of Kubernetes must also be in networkPolicy.clients.
service:
  type: ClusterIP
  annotations: {}
  # Fixed ports for the types NodePort and LoadBalancer, such as {grpc: 30420, resp: 30421, http: 30422}.
  nodePorts: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  externalTrafficPolicy: ""

# An Ingress for the HTTP API, the Lease API and the console. It needs identities and TLS.
# If the servers use TLS, tell the controller so, as with the annotation
# nginx.ingress.kubernetes.io/backend-protocol: HTTPS. Add its pods to networkPolicy.clients.
# The chart turns the retries of ingress-nginx off, because a repeated GET /v1/check is counted twice. With another
# controller, send those checks to the service instead.
ingress:
  enabled: false
  className: ""
  annotations: {}
  # The service's port: grpc is the main one, which serves HTTP/2 and gRPC too, and http serves only HTTP/1.
  servicePort: http
  # By default, the Ingress serves every host.
  hosts: []
  # A secret with the certificate that the controller presents.
  tlsSecretName: ""
  # Allows an Ingress without that secret, if a load balancer or the controller's default certificate provides TLS.
  externalTls: false

# Limits who can connect to the pods. Each entry is a peer of a NetworkPolicy, and an empty list allows nobody.
networkPolicy:
  enabled: true
  # Who may use the API of the servers. The default is every pod of the release's namespace.
  clients:
    - podSelector: {}
  # Who else may connect to the port that serves /metrics, such as the namespace of Prometheus.
  monitoring: []

# Creates a ServiceMonitor for the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  # The labels by which your Prometheus selects it.
  labels: {}
  # The entry of auth.identities as which Prometheus reads the metrics of the servers.
  identity: prometheus

# The Jobs of a cluster with the built-in etcd run as the account NAME-bootstrap, which may read and write only the
# generated secrets and the ConfigMap NAME-founded. They must be able to reach the API server. With false, create that
# account and its Role yourself.
rbac:
  create: true

# Servers and agents never call the Kubernetes API, so they need an account only for a mesh or a platform's policy.
serviceAccount:
  create: false
  # By default, the name of the other objects if the account is created, and otherwise the namespace's default account.
  name: ""
  annotations: {}

global:
  openshift:
    # Leaves the user and the group of every pod to the platform. Otherwise both are 7420.
    enabled: false

# These fields replace those of the chart, as in {fsGroup: 1000} and {runAsUser: 1000, runAsGroup: 1000}.
podSecurityContext: {}
securityContext: {}

# Labels for every object and pod.
commonLabels: {}
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
# A required podAntiAffinity here replaces that of cluster.topologyKey.
affinity: {}
# These replace the constraints with which the chart spreads the nodes of a cluster.
topologySpreadConstraints: []
# Further entries for the container of each server or agent, and for its pod.
extraEnv: []
extraVolumeMounts: []
extraVolumes: []
