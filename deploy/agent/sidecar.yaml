# kubectl apply -n holdfast -f deploy/agent/sidecar.yaml
# An agent in the pod, for a pod that starts many processes. As an init container that keeps running
# (Kubernetes 1.29 and later) it starts before them and ends after them. Needs the secret
# `worker-token` with the key `token`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 2
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 7420
        fsGroup: 7420
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: agent
          image: holdfast:0.4.0
          restartPolicy: Always
          command: [holdfast, agent]
          args:
            - --sessions
            - --socket=/run/holdfast/agent.sock
            - --endpoints=holdfast-client:7420
            - --ca=/etc/holdfast/tls/ca.crt
            - --token-file=/etc/holdfast/token/token
            # The kubelet and Prometheus must reach this address, which has no TLS or authentication. It serves
            # metrics, health checks and, with --region, rate limits, but no locks.
            - --http=[::]:7440
            - --insecure
          ports:
            - {name: metrics, containerPort: 7440}
          # The worker starts when this has succeeded.
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 10
            failureThreshold: 6
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /run/holdfast}
            - {name: tls, mountPath: /etc/holdfast/tls, readOnly: true}
            - {name: token, mountPath: /etc/holdfast/token, readOnly: true}
      containers:
        - name: worker
          image: holdfast:0.4.0
          command: [sh, -c, "while sleep 5; do holdfast lock jobs/report -- date; done"]
          env:
            - {name: HOLDFAST_ENDPOINTS, value: "unix:/run/holdfast/agent.sock"}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: socket, mountPath: /run/holdfast}
      volumes:
        # Outlives a restart of the agent's container, and with it the sessions.
        - name: socket
          emptyDir: {medium: Memory}
        - name: tls
          secret:
            secretName: holdfast-tls
            items: [{key: ca.crt, path: ca.crt}]
        - name: token
          secret: {secretName: worker-token}
