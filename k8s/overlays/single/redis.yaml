# One Valkey node. Lost data is restored from records and ledger. Tally requires the policy `noeviction`.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redis
  namespace: marea
  labels: {app.kubernetes.io/name: redis, app.kubernetes.io/part-of: marea, marea.dev/part: store}
  annotations:
    checkov.io/skip1: CKV_K8S_40=the user of its image
spec:
  serviceName: redis
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: redis}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: redis, app.kubernetes.io/part-of: marea, marea.dev/part: store}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: redis
          image: valkey/valkey:8.1-alpine
          args: [--requirepass, $(PASSWORD), --maxmemory, 600mb, --maxmemory-policy, noeviction, --appendonly, "yes", --save, ""]
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: stores, key: password}}
          ports: [{name: redis, containerPort: 6379}]
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 900Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          readinessProbe: {tcpSocket: {port: redis}, periodSeconds: 5}
          livenessProbe: {tcpSocket: {port: redis}, initialDelaySeconds: 60, periodSeconds: 15, failureThreshold: 8}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Service
metadata:
  name: redis
  namespace: marea
  labels: {app.kubernetes.io/name: redis, app.kubernetes.io/part-of: marea, marea.dev/part: store}
spec:
  selector: {app.kubernetes.io/name: redis}
  ports: [{name: redis, port: 6379, targetPort: redis}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: redis
  namespace: marea
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: redis}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [entrypoint, yaml-manager, cluster-applier, status-worker, ingest, tally]}]}}]
      ports: [{port: 6379}]
