# The tenant borrows everything from the Cohort, up to its quota. The quota is here and not in the ResourceQuota, which
# also counts waiting pods: those of a run with low priority would keep an urgent run from creating its own.
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata:
  name: marea-demo
spec:
  cohortName: marea
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: demo}}
  fairSharing: {weight: "1"}
  preemption:
    # Between tenants, only the shares count.
    reclaimWithinCohort: Any
    withinClusterQueue: LowerPriority
  resourceGroups:
    - coveredResources: [cpu, memory, ephemeral-storage, nvidia.com/gpu, pods]
      flavors:
        - name: marea
          resources:
            - {name: cpu, nominalQuota: "0", borrowingLimit: "8"}
            - {name: memory, nominalQuota: "0", borrowingLimit: 16Gi}
            - {name: ephemeral-storage, nominalQuota: "0"}
            - {name: nvidia.com/gpu, nominalQuota: "0"}
            - {name: pods, nominalQuota: "0", borrowingLimit: "100"}
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata:
  name: marea
  namespace: demo
  labels: {app.kubernetes.io/part-of: marea}
spec:
  clusterQueue: marea-demo
---
# Kueue puts every new Job and pod without a queue here: those of operators, of kubectl, and of a version of Marea that
# does not know Kueue. So the quota holds for all of them.
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata:
  name: default
  namespace: demo
  labels: {app.kubernetes.io/part-of: marea}
spec:
  clusterQueue: marea-demo
---
apiVersion: kueue.x-k8s.io/v1beta2
kind: LocalQueue
metadata:
  name: marea-coordinators
  namespace: demo
  labels: {app.kubernetes.io/part-of: marea}
spec:
  clusterQueue: marea.coordinators
