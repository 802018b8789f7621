apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: page
  namespace: marea
spec:
  parentRefs: [{name: marea}]
  rules:
    # Lists each path, because `/metrics` and the probes of the processes must not be public.
    - matches:
        - path: {type: Exact, value: /}
        # Anchored, so that it matches no other path on a gateway that searches for the expression within the path.
        - path: {type: RegularExpression, value: "^//+$"}
        - path: {type: PathPrefix, value: /system}
        - path: {type: PathPrefix, value: /tasks}
        - path: {type: PathPrefix, value: /upload}
        - path: {type: PathPrefix, value: /approve-commit}
        - path: {type: PathPrefix, value: /changes}
        - path: {type: PathPrefix, value: /costs}
        - path: {type: PathPrefix, value: /standings}
        - path: {type: PathPrefix, value: /organize}
        - path: {type: PathPrefix, value: /autoscaling}
        - path: {type: PathPrefix, value: /releases}
        - path: {type: PathPrefix, value: /login}
        - path: {type: PathPrefix, value: /logout}
        - path: {type: PathPrefix, value: /assets}
      timeouts: {request: 0s}
      backendRefs: [{name: console, port: 8086}]
