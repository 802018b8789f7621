# Everything in a single cluster (kind, k3s, minikube): the services, one server of each kind, a tenant for
# demonstrations, Grafana, and autoscaling on real metrics. Requests 1.9 GiB of memory when idle. Apply it with
# k8s/install, which replaces the public passwords below by random ones, and creates the Secrets that are missing here.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../../base
  - ../../tenants/roles
  - ../../tenants/demo
  - rabbitmq.yaml
  - redis.yaml
  - mongodb.yaml
  - s3.yaml
  - ../../task-servers
  - prometheus.yaml
  - autoscaler-sources.yaml
  - ../../monitoring/adapter
components: [../../front, ../../grafana, ../../monitoring/rules, ../../tenants/teams]
patches:
  # One pod per service when idle, and at most five, which fits on a laptop.
  - patch: |-
      - {op: replace, path: /spec/minReplicas, value: 1}
      - {op: replace, path: /spec/maxReplicas, value: 5}
    target: {kind: HorizontalPodAutoscaler}
  # Leaves room for tasks and for the new pods of an upgrade on two cores. Pods can use more than they request.
  - patch: |-
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 20m}
    target: {kind: Deployment}
  - patch: |-
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests/cpu, value: 40m}
    target: {kind: StatefulSet, labelSelector: marea.dev/part=store}
# Images that were built locally and loaded into the nodes. Without a tag, Kubernetes would ask a registry each time.
images:
  - {name: marea/autoscaler, newTag: dev}
  - {name: marea/entrypoint, newTag: dev}
  - {name: marea/yaml-manager, newTag: dev}
  - {name: marea/cluster-applier, newTag: dev}
  - {name: marea/status-worker, newTag: dev}
  - {name: marea/ingest, newTag: dev}
  - {name: marea/tally, newTag: dev}
  - {name: marea/console, newTag: dev}
  - {name: marea/versions, newTag: dev}
  - {name: marea/runner, newTag: dev}
replicas: [{name: autoscaler, count: 1}, {name: versions, count: 1}]
configMapGenerator:
  - name: prometheus
    namespace: marea
    files: [prometheus.yml=prometheus-config.yaml]
  - name: rabbitmq
    namespace: marea
    files: [rabbitmq.conf, enabled_plugins]
  - {name: ingest, namespace: marea, literals: [MAREA_SAMPLES=true]}
  - {name: cluster-applier, namespace: marea, literals: [MAREA_WATCH_NAMESPACES=demo]}
  - name: autoscaler
    namespace: marea
    literals:
      - MAREA_SCALING_NAMESPACES=demo
      - MAREA_SCALING_TENANT_HOSTS=task-servers.marea
      - OPTIONAL_MAREA_PROMETHEUS_URL=http://prometheus:9090
  - {name: versions, namespace: marea, literals: ["MAREA_ENVIRONMENT_NAMESPACES=dev=marea+demo"]}
  # Browsers reach the page without TLS.
  - {name: console, namespace: marea, behavior: merge, literals: [MAREA_SECURE_COOKIE=false]}
# `marea-keys` is not here, because a public key would protect nothing. Without it, Marea refuses the Secrets of tasks.
secretGenerator:
  - name: marea-platform
    namespace: marea
    literals:
      - amqp=amqp://marea:single@rabbitmq:5672/%2f
      - redis=redis://:single@redis:6379
      - blobs-options=aws_endpoint=http://s3:7070,aws_region=us-east-1,aws_allow_http=true,aws_access_key_id=marea,aws_secret_access_key=single-cluster
      - internal-token=single-cluster
  - {name: marea-tally, namespace: marea, literals: ["mongo=mongodb://marea:single@mongodb:27017/marea?authSource=admin"]}
  - {name: marea-ingest, namespace: marea, literals: [draw-key=single-cluster]}
  - {name: stores, namespace: marea, literals: [user=marea, password=single, s3-secret=single-cluster]}
  - {name: rabbitmq-definitions, namespace: marea, files: [definitions.json]}
