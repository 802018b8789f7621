# Keeps services of different stored formats apart: the scheduler starts no pod while a service has one with another
# label `marea.dev/format`, or with none. `k8s/install` or the Job in `../stop-old-services` ends these pods.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: service
  labels: {marea.dev/format: "8"}
spec:
  template:
    metadata:
      labels: {marea.dev/format: "8"}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            # All nodes have the same value of this key.
            - topologyKey: kubernetes.io/os
              labelSelector:
                matchLabels: {app.kubernetes.io/part-of: marea}
                matchExpressions:
                  - key: app.kubernetes.io/name
                    operator: In
                    values: [autoscaler, cluster-applier, console, entrypoint, ingest, status-worker, tally, versions, yaml-manager]
              mismatchLabelKeys: [marea.dev/format]
      containers:
        - name: service
          env:
            # An image of another format does not start.
            - name: MAREA_STORED_FORMAT
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['marea.dev/format']"}}
