# Pods of a tenant can reach each other and the Internet, but neither other tenants, nor Marea, nor private addresses
# such as those of API servers and of a cloud's metadata server. Policies of tasks can only add to this: any ingress,
# and the egress that `../roles/network.yaml` permits. Nobody but an administrator can change the policies in this file.
# If a tenant's pods use the Kubernetes API, allow the address of the API server with k8s/allow.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tenant-default
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {}}]
  egress:
    - to: [{podSelector: {}}]
    # DNS: the cluster's server, or a cache on the node.
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}
        - ipBlock: {cidr: 169.254.20.10/32}
      ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16, 100.64.0.0/10, 169.254.0.0/16]
---
# Pods of objects with `marea.dev/needs: rabbitmq` also reach the RabbitMQ for tasks. The next two policies do the same
# for Redis and the storage. If these servers are in another cluster, `../../deployments` adds their address.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tenant-rabbitmq
spec:
  podSelector: {matchLabels: {marea.dev/needs-rabbitmq: "true"}}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: marea}}
          podSelector: {matchLabels: {app.kubernetes.io/name: task-servers}}
      ports: [{port: 5672}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tenant-redis
spec:
  podSelector: {matchLabels: {marea.dev/needs-redis: "true"}}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: marea}}
          podSelector: {matchLabels: {app.kubernetes.io/name: task-servers}}
      ports: [{port: 6379}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tenant-storage
spec:
  podSelector: {matchLabels: {marea.dev/needs-storage: "true"}}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: marea}}
          podSelector: {matchLabels: {app.kubernetes.io/name: task-servers}}
      ports: [{port: 7070}]
