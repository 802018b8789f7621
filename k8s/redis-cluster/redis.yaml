# Valkey in cluster mode: three masters with one replica each.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redis
  labels: {app.kubernetes.io/name: redis, app.kubernetes.io/part-of: marea}
  annotations:
    checkov.io/skip1: CKV_K8S_40=the user of its image
spec:
  serviceName: redis
  replicas: 6
  # Starts all pods at once, because none is ready before the nodes have found each other.
  podManagementPolicy: Parallel
  selector: {matchLabels: {app.kubernetes.io/name: redis}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: redis, app.kubernetes.io/part-of: marea}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: redis}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: redis}}
      containers:
        - name: redis
          image: valkey/valkey:8.1-alpine
          # Announces the current address of the pod to other nodes and to clients.
          args:
            - /etc/redis/redis.conf
            - --requirepass
            - $(PASSWORD)
            - --primaryauth
            - $(PASSWORD)
            - --cluster-announce-ip
            - $(ADDRESS)
            # form.sh reads it, to keep a master away from its replica and from other masters.
            - --availability-zone
            - $(HOST)
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: redis, key: password}}
            - name: ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: HOST
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: bus, containerPort: 16379}
          resources:
            requests: {cpu: 250m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          readinessProbe: {tcpSocket: {port: redis}, periodSeconds: 5}
          livenessProbe: {tcpSocket: {port: redis}, initialDelaySeconds: 60, periodSeconds: 15, failureThreshold: 8}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: configuration, mountPath: /etc/redis, readOnly: true}
      volumes:
        - name: configuration
          configMap: {name: redis}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
---
apiVersion: v1
kind: Service
metadata:
  name: redis
  labels: {app.kubernetes.io/name: redis, app.kubernetes.io/part-of: marea}
spec:
  clusterIP: None
  # The nodes must find each other before they are ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: redis}
  ports: [{name: redis, port: 6379}, {name: bus, port: 16379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: redis}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: redis}}
