# Lets the autoscaler read Prometheus, for the page /system.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: autoscaler-prometheus, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: autoscaler}}
  policyTypes: [Egress]
  egress:
    - to: [{namespaceSelector: {matchLabels: {marea.dev/scrapes: "true"}}}]
      ports: [{port: 9090}]
