apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: redis-members, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: redis}}
  policyTypes: [Ingress, Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: redis}}}]
      ports: [{port: 6379}, {port: 16379}]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: redis}}}]
      ports: [{port: 6379}, {port: 16379}]
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: redis-meet}}}]
      ports: [{port: 6379}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: redis-meet, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: redis-meet}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: redis}}}]
      ports: [{port: 6379}]
