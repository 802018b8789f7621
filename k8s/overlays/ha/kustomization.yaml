# `../single` with three nodes of RabbitMQ, a Redis Cluster of six, three members of MongoDB, and two pods per service.
# Apply it with `k8s/install --ha`, which creates its Secrets.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [services, redis]
components: [rabbitmq, mongodb]
configMapGenerator:
  - {name: prometheus, namespace: marea, behavior: merge, files: [prometheus.yml=prometheus-config.yaml]}
  - {name: prometheus-rules, namespace: marea, behavior: merge, files: [stores.yaml=alerts.yaml]}
