apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: contests
  namespace: marea
spec:
  parentRefs: [{name: marea}]
  rules:
    # Under the same path, `ingest` handles writes and `tally` handles reads. A stream of ballots may last any time.
    - matches:
        - path: {type: PathPrefix, value: /votes}
        - path: {type: PathPrefix, value: /scores}
        - path: {type: PathPrefix, value: /vote}
        - path: {type: PathPrefix, value: /contest-files}
        - method: POST
          path: {type: RegularExpression, value: "/contests/[^/]+/(ballots|strikes|unread)/*"}
        - method: PUT
          path: {type: RegularExpression, value: "/contests/[^/]+(/gate|/round)?/*"}
        - method: DELETE
          path: {type: RegularExpression, value: "/contests/[^/]+/*"}
        - method: GET
          path: {type: RegularExpression, value: "/contests/[^/]+/codes/*"}
      timeouts: {request: 0s}
      backendRefs: [{name: ingest, port: 8084}]
    - matches:
        - path: {type: PathPrefix, value: /contests}
        - path: {type: PathPrefix, value: /voted}
        - path: {type: PathPrefix, value: /screen}
      timeouts: {request: 0s}
      backendRefs: [{name: tally, port: 8085}]
