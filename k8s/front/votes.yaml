# The fast way in for ballots that programs send: straight to a port of `ingest` that serves nothing else.
apiVersion: v1
kind: Service
metadata:
  name: votes
  namespace: marea
  labels: {app.kubernetes.io/name: votes, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: ingest}
  ports:
    - {name: http, port: 8080, targetPort: direct}
---
# Accepts connections from everywhere, like `front`.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: votes
  namespace: marea
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: ingest}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: direct}]
