apiVersion: v1
kind: Service
metadata:
  name: prometheus-adapter
  namespace: marea
  labels: {app.kubernetes.io/name: prometheus-adapter, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: prometheus-adapter}
  ports: [{name: https, port: 443, targetPort: https}]
