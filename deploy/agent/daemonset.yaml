# kubectl apply -n holdfast -f deploy/agent/daemonset.yaml
# Its namespace, and that of its clients, must allow hostPath volumes, which only the `privileged` profile does.
# One agent on each node, for the cluster of deploy/kubernetes. It has no identity of its own: each pod
# brings its token. A pod mounts the folder, not the socket, which is recreated at each start:
#
#   env:          [{name: HOLDFAST_ENDPOINTS, value: "unix:/run/holdfast/agent.sock"}]
#   volumeMounts: [{name: holdfast, mountPath: /run/holdfast, readOnly: true}]
#   volumes:      [{name: holdfast, hostPath: {path: /run/holdfast/socket, type: Directory}}]
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: holdfast-agent
spec:
  selector:
    matchLabels: {app: holdfast-agent}
  # The old one has to be gone before the new one can have the socket. Holders outlive that if it takes
  # less than their ttl, so have the image on the nodes before.
  updateStrategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  template:
    metadata:
      labels: {app: holdfast-agent}
    spec:
      terminationGracePeriodSeconds: 5
      initContainers:
        # The kubelet makes both folders for root.
        - name: folders
          image: holdfast:0.4.0
          command: [chown, "7420", /run/holdfast, /var/lib/holdfast]
          securityContext:
            runAsUser: 0
            capabilities: {drop: [ALL], add: [CHOWN]}
          volumeMounts:
            - {name: socket, mountPath: /run/holdfast}
            - {name: state, mountPath: /var/lib/holdfast}
      containers:
        - name: agent
          image: holdfast:0.4.0
          command: [holdfast, agent]
          args:
            - --sessions
            - --socket=/run/holdfast/agent.sock
            - --socket-mode=666
            - --data-dir=/var/lib/holdfast
            - --endpoints=holdfast-client:7420
            - --ca=/etc/holdfast/tls/ca.crt
            # The kubelet and Prometheus must reach this address, which has no TLS or authentication. It serves
            # metrics, health checks and, with --region, rate limits, but no locks.
            - --http=[::]:7440
            - --insecure
          ports:
            - {name: metrics, containerPort: 7440}
          readinessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 128Mi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 7420
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /run/holdfast}
            - {name: state, mountPath: /var/lib/holdfast}
            - {name: tls, mountPath: /etc/holdfast/tls, readOnly: true}
      volumes:
        - name: socket
          hostPath: {path: /run/holdfast/socket, type: DirectoryOrCreate}
        # Has the ids of sessions and leases, so no other pod mounts it.
        - name: state
          hostPath: {path: /run/holdfast/state, type: DirectoryOrCreate}
        - name: tls
          secret:
            secretName: holdfast-tls
            items: [{key: ca.crt, path: ca.crt}]
