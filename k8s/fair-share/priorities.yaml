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
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: WorkloadPriorityClass
metadata:
  name: marea-low-workers
value: -150
description: Workers of computations, which give way to the tenant's other pods of low priority.
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: WorkloadPriorityClass
metadata:
  name: marea-normal-workers
value: -50
description: Workers of computations, which give way to the tenant's other pods of normal priority.
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: WorkloadPriorityClass
metadata:
  name: marea-high-workers
value: 50
description: Workers of computations, which give way to the tenant's other pods of high priority.
