apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redis
  labels: {marea.dev/part: store}
spec:
  template:
    metadata:
      labels: {marea.dev/part: store}
    spec:
      containers:
        - name: redis
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: stores, key: password}}
          # The limit has room for the process that copies the data to a replica.
          resources:
            requests: {cpu: 40m, memory: 64Mi}
            limits: {memory: 1200Mi}
          # Not a readiness probe, because k8s/change-password outdates the variable of a running container.
          startupProbe:
            exec: {command: [sh, /etc/redis/has-joined.sh]}
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 360
