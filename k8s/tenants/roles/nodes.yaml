# Lets cluster-applier read the labels of the node on which a pod runs, because spot nodes have another price. This is
# its only permission for the whole cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-applier-nodes
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: marea-applier-nodes
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: marea-applier-nodes}
subjects: [{kind: ServiceAccount, name: cluster-applier, namespace: marea}]
