# Turns the RabbitMQ of the overlay `single` into a cluster of three nodes.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [cluster.yaml]
patches: [{path: members.patch.yaml}]
configMapGenerator:
  - {name: rabbitmq, namespace: marea, behavior: merge, files: [cluster.conf, advanced.config, start.sh, has-joined.sh]}
