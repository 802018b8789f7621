# Lets the autoscaler read Prometheus, for scaling rules and the page /system.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: autoscaler-sources, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: autoscaler}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}}]
      ports: [{port: 9090}]
