# Scaling rule for the worker of the sample task, for `marea up`: its source `marea-ballots` is the measured rate of
# ballots, so `make load` adds replicas. With this rule in the task, Marea adds no HorizontalPodAutoscaler.
apiVersion: v1
kind: ConfigMap
metadata:
  name: worker-scaling
  labels:
    marea.dev/scaling-rules: "true"
data:
  rules.yaml: |
    rules:
      - name: worker
        workload: {kind: Deployment, name: worker}
        replicas: {min: 2, max: 8}
        check_every: 2s
        scale_up: {wait: 4s}
        scale_down: {wait: 10s}
        metrics:
          - {strategy: target, source: marea-ballots, json_path: $.accepted_per_second, unit: ballots/s,
             per_replica: true, target: 200}
