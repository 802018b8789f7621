apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: scaling
  namespace: marea
spec:
  parentRefs: [{name: marea}]
  rules:
    # A replay of several weeks takes some seconds.
    - matches:
        - path: {type: PathPrefix, value: /scaling}
        - path: {type: PathPrefix, value: /system/flow}
        - path: {type: PathPrefix, value: /system/ballots}
      timeouts: {request: 60s}
      backendRefs: [{name: autoscaler, port: 8088}]
