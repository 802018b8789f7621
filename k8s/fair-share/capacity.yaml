# All nodes count as one pool. The pods' own selectors and tolerations choose among them.
apiVersion: kueue.x-k8s.io/v1beta2
kind: ResourceFlavor
metadata:
  name: marea
---
# Capacity for the pods of all tenants. Tenants have only weights, so a new one changes no other object. Kueue divides
# the capacity only when it is used up, so it must not exceed what the nodes can hold.
# These amounts are for PRO: 80 % of the limits in terraform/environments, and all GPUs. `../argocd` patches them for DEV
# and PRE, and k8s/install takes them from the nodes. Kueue never admits a pod that requests a resource which is missing
# here or in the tenant's ClusterQueue.
apiVersion: kueue.x-k8s.io/v1beta2
kind: Cohort
metadata:
  name: marea
spec:
  resourceGroups:
    - coveredResources: [cpu, memory, ephemeral-storage, nvidia.com/gpu, pods]
      flavors:
        - name: marea
          resources:
            - {name: cpu, nominalQuota: "409"}
            - {name: memory, nominalQuota: 1638Gi}
            - {name: ephemeral-storage, nominalQuota: 1000Gi}
            - {name: nvidia.com/gpu, nominalQuota: "8"}
            - {name: pods, nominalQuota: "4000"}
