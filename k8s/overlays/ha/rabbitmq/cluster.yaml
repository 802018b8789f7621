# Names of the nodes, which must find each other before they are ready. Clients use the Service `rabbitmq`.
apiVersion: v1
kind: Service
metadata:
  name: rabbitmq-nodes
  namespace: marea
  labels: {app.kubernetes.io/name: rabbitmq, app.kubernetes.io/part-of: marea, marea.dev/part: store}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: rabbitmq}
  ports: [{name: epmd, port: 4369}, {name: cluster, port: 25672}]
---
# The range is for rabbitmqctl, to which the other nodes connect when it lists their queues.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: rabbitmq-members, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
  policyTypes: [Ingress, Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}}]
      ports: [{port: 4369}, {port: 25672}, {port: 35672, endPort: 35682}]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}}]
      ports: [{port: 4369}, {port: 25672}, {port: 35672, endPort: 35682}]
---
# One at a time, because writes need a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rabbitmq, namespace: marea}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
