apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: tasks
  namespace: marea
spec:
  parentRefs: [{name: marea}]
  rules:
    - matches:
        - path: {type: PathPrefix, value: /yaml}
        - path: {type: PathPrefix, value: /tenants}
        - path: {type: PathPrefix, value: /tokens}
        - path: {type: PathPrefix, value: /dead-letters}
        - path: {type: PathPrefix, value: /audit-log}
        - path: {type: PathPrefix, value: /receivers}
        - path: {type: PathPrefix, value: /queue}
        - path: {type: PathPrefix, value: /usage}
        - path: {type: PathPrefix, value: /applications}
        - path: {type: PathPrefix, value: /sessions}
        - path: {type: PathPrefix, value: /docs}
        - path: {type: PathPrefix, value: /openapi.json}
      backendRefs: [{name: entrypoint, port: 8080}]
    # Streams of states and polls of one minute last longer than a gateway's usual timeout.
    - matches:
        - path: {type: PathPrefix, value: /status}
      timeouts: {request: 0s}
      backendRefs: [{name: status-worker, port: 8081}]
    # Results may be large, and so may the uploads and outputs of computations.
    - matches:
        - path: {type: PathPrefix, value: /swj}
        - path: {type: PathPrefix, value: /result}
      timeouts: {request: 0s}
      backendRefs: [{name: entrypoint, port: 8080}]
