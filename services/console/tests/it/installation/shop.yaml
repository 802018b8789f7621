apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: shop}
spec:
  rules:
    - host: shop.example.org
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{port: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  annotations: {} # rollout
spec:
  replicas: 2
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
      annotations: {} # outcome
    spec:
      containers:
        - {name: web, image: "shop:1", envFrom: [{secretRef: {name: login}}]}
---
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {PASSWORD: hunter2}
