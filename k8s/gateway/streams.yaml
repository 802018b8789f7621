# By default, Envoy Gateway ends requests after five minutes without data. Log streams of quiet pods, streams of ballots
# and long polls may be silent for longer, so the limit is a day. TCP keepalive detects closed connections within three
# minutes, and the services end other silent requests themselves.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata:
  name: streams
  namespace: marea
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: marea}]
  timeout: {http: {streamIdleTimeout: 24h}}
  tcpKeepalive: {idleTime: 60s, interval: 30s, probes: 4}
  # Names of tenants' scaling rules contain a slash, written as %2F. By default, Envoy redirects to a path with `/`.
  path: {escapedSlashesAction: KeepUnchanged}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata:
  name: streams
  namespace: marea
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: GRPCRoute, name: ingest}]
  # HTTP routes set this with `timeouts`, which gRPC routes do not have.
  timeout: {http: {requestTimeout: 0s, connectionIdleTimeout: 20s}}
  circuitBreaker: {maxConnections: 100000, maxPendingRequests: 100000, maxParallelRequests: 100000}
---
# By default, Envoy allows 1,024 concurrent requests per route, which long streams would use up. The services have
# limits of their own.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata:
  name: bounds
  namespace: marea
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: marea}]
  # The services close a connection after 30 s without a request. Envoy has to do so first, or a request may get 503.
  timeout: {http: {connectionIdleTimeout: 20s}}
  circuitBreaker: {maxConnections: 100000, maxPendingRequests: 100000, maxParallelRequests: 100000}
