apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: mongodb-members, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: mongodb}}
  policyTypes: [Ingress, Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: mongodb}}}]
      ports: [{port: 27017}]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: mongodb}}}]
      ports: [{port: 27017}]
---
# One at a time, because writes need a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: mongodb, namespace: marea}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: mongodb}}
