# For the nodes among themselves: each has a name of its own.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: holdfast}
  ports:
    - {name: peer, port: 7430}
---
# For clients: any node answers.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-client
spec:
  selector: {app: holdfast}
  ports:
    - {name: grpc, port: 7420}
    - {name: http, port: 7422}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
spec:
  serviceName: holdfast
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: holdfast}
  template:
    metadata:
      labels: {app: holdfast}
    spec:
      # SIGTERM hands over; then stop_timeout (5s) and some room.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7420
        fsGroup: 7420
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: topology.kubernetes.io/zone
              labelSelector:
                matchLabels: {app: holdfast}
      containers:
        - name: holdfast
          image: holdfast
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: HOLDFAST_BACKUP_DIR
              value: /var/lib/holdfast/backups
          command: [holdfast, server]
          args:
            - --config=/etc/holdfast/holdfast.toml
            # This etcd has no TLS. The network policy in etcd.yaml protects it.
            - --etcd=http://etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379
            - --node=$(POD_NAME)
            # Each node is in a zone of its own (podAntiAffinity).
            - --zone=$(POD_NAME)
            # gRPC rejects a wildcard certificate with only one label after the star.
            - --set=node.address=$(POD_NAME).holdfast.$(POD_NAMESPACE).svc:7430
            - --set=node.client_address=$(POD_NAME).holdfast.$(POD_NAMESPACE).svc:7420
            # Only a certificate with this name is a node's. The CA may therefore sign others too.
            - --set=node.peers=*.holdfast.$(POD_NAMESPACE).svc
          ports:
            - {name: grpc, containerPort: 7420}
            - {name: http, containerPort: 7422}
            - {name: peer, containerPort: 7430}
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: HTTPS}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: HTTPS}
            periodSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 4Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/holdfast}
            - {name: config, mountPath: /etc/holdfast/holdfast.toml, subPath: holdfast.toml}
            - {name: tls, mountPath: /etc/holdfast/tls, readOnly: true}
            - {name: token, mountPath: /etc/holdfast/token, readOnly: true}
      volumes:
        - name: config
          configMap: {name: holdfast-config}
        - name: tls
          secret: {secretName: holdfast-tls}
        - name: token
          secret: {secretName: holdfast-token}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: holdfast}
