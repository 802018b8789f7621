# The coordinators of runs reserve nothing, and must not take the places of their workers or be preempted by them. This
# queue admits any number of such pods, and none that requests CPU, memory or a GPU. No tenant's queue has a dot in its
# name.
apiVersion: kueue.x-k8s.io/v1beta2
kind: ClusterQueue
metadata:
  name: marea.coordinators
spec:
  namespaceSelector: {matchLabels: {marea.dev/tenant-namespace: "true"}}
  resourceGroups:
    - coveredResources: [cpu, memory, ephemeral-storage]
      flavors:
        - name: marea
          resources:
            - {name: cpu, nominalQuota: "0"}
            - {name: memory, nominalQuota: "0"}
            # A LimitRange may add such a request.
            - {name: ephemeral-storage, nominalQuota: 1Pi}
