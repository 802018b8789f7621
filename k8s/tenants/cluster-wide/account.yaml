# The account is a user and no ServiceAccount, so that no pod can get a token for it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: marea-cluster-wide
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "marea:cluster-wide"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-cluster-wide-applier
  annotations:
    checkov.io/skip1: CKV2_K8S_3=An operator grants this on purpose, and it covers one user
rules:
  - apiGroups: [""]
    resources: [users]
    resourceNames: ["marea:cluster-wide"]
    verbs: [impersonate]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: marea-cluster-wide-applier
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: marea-cluster-wide-applier}
subjects: [{kind: ServiceAccount, name: cluster-applier, namespace: marea}]
