# DEV: follows every commit on main, with one replica per service when idle.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
components: [../../gateway, ../../front, ../../remote-cluster, ../../remote-stores, ../../monitoring/operator, ../../monitoring/operator-cluster, ../../monitoring/dashboards, ../../gke, ../../argocd/keep-data, ../../stop-old-services, ../../secrets-key]
# Stored format of these images.
labels: [{pairs: {marea.dev/format: "8"}, includeTemplates: true}]
images:
  - {name: marea/autoscaler, newName: ghcr.io/marea/autoscaler, newTag: edge}
  - {name: marea/entrypoint, newName: ghcr.io/marea/entrypoint, newTag: edge}
  - {name: marea/yaml-manager, newName: ghcr.io/marea/yaml-manager, newTag: edge}
  - {name: marea/cluster-applier, newName: ghcr.io/marea/cluster-applier, newTag: edge}
  - {name: marea/status-worker, newName: ghcr.io/marea/status-worker, newTag: edge}
  - {name: marea/ingest, newName: ghcr.io/marea/ingest, newTag: edge}
  - {name: marea/tally, newName: ghcr.io/marea/tally, newTag: edge}
  - {name: marea/console, newName: ghcr.io/marea/console, newTag: edge}
  - {name: marea/versions, newName: ghcr.io/marea/versions, newTag: edge}
  - {name: marea/runner, newName: ghcr.io/marea/runner, newTag: edge}
replicas: [{name: autoscaler, count: 1}, {name: versions, count: 1}]
configMapGenerator:
  # The version board watches the tenants' namespaces, and Marea's own services in the management cluster.
  - {name: versions, namespace: marea, literals: ["MAREA_ENVIRONMENT_NAMESPACES=dev=demo+marea@dev-management"]}
  - {name: marea-process, namespace: marea, behavior: merge, literals: [MAREA_LOG=debug]}
  - {name: marea-platform, namespace: marea, behavior: merge, literals: ["MAREA_BLOBS=gs://marea-dev-records/tasks"]}
patches:
  - patch: |-
      - {op: replace, path: /spec/minReplicas, value: 1}
      - {op: replace, path: /spec/maxReplicas, value: 4}
    target: {kind: HorizontalPodAutoscaler}
  - patch: '- {op: add, path: /spec/hostnames, value: [dev.marea.example.org]}'
    target: {kind: HTTPRoute|GRPCRoute, namespace: marea}
  - patch: '- {op: add, path: /spec/hostnames, value: [grafana.dev.marea.example.org]}'
    target: {kind: HTTPRoute, namespace: monitoring, name: grafana}
