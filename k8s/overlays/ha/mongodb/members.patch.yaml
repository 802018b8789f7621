apiVersion: apps/v1
kind: StatefulSet
metadata: {name: mongodb, namespace: marea}
spec:
  replicas: 3
  # No member is ready before all three have formed the set.
  podManagementPolicy: Parallel
  template:
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: mongodb}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: mongodb}}
      containers:
        - name: mongodb
          command: [bash, /etc/marea/start.sh]
          env:
            - name: ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: MEMBER_KEY
              valueFrom: {secretKeyRef: {name: stores, key: mongodb-key}}
          # Has room for mongosh.
          resources:
            limits: {memory: 1Gi}
          # Starts mongosh, which takes seconds, only when the server listens on the pod's address. The temporary server
          # of the image's entry point does not.
          startupProbe:
            exec:
              command: [bash, -ec, ': <"/dev/tcp/$ADDRESS/27017"; HOME=/tmp exec mongosh --quiet admin /etc/marea/join.js']
            periodSeconds: 5
            timeoutSeconds: 180
            failureThreshold: 180
          volumeMounts:
            - {name: scripts, mountPath: /etc/marea, readOnly: true}
      volumes:
        - name: scripts
          configMap: {name: mongodb}
