# Classes for `--priority`. Pods without a class have the priority 0. The scheduler of Kubernetes does not see these
# classes, so they cannot displace the pods of another tenant.
apiVersion: kueue.x-k8s.io/v1beta2
kind: WorkloadPriorityClass
metadata:
  name: marea-low
value: -100
description: Gives way to the other tasks of the same tenant.
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: WorkloadPriorityClass
metadata:
  name: marea-high
value: 100
description: Overtakes the other tasks of the same tenant.
