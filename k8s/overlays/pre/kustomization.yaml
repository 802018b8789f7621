# PRE: tests a version before PRO runs it, with fewer replicas.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../base]
components: [../../gateway, ../../front, ../../remote-cluster, ../../remote-stores, ../../monitoring/operator, ../../monitoring/operator-cluster, ../../monitoring/dashboards, ../../gke, ../../argocd/keep-data, ../../stop-old-services, ../../secrets-key]
# Stored format of these images.
labels: [{pairs: {marea.dev/format: "8"}, includeTemplates: true}]
images:
  - {name: marea/autoscaler, newName: ghcr.io/marea/autoscaler, newTag: v0.8.0}
  - {name: marea/entrypoint, newName: ghcr.io/marea/entrypoint, newTag: v0.8.0}
  - {name: marea/yaml-manager, newName: ghcr.io/marea/yaml-manager, newTag: v0.8.0}
  - {name: marea/cluster-applier, newName: ghcr.io/marea/cluster-applier, newTag: v0.8.0}
  - {name: marea/status-worker, newName: ghcr.io/marea/status-worker, newTag: v0.8.0}
  - {name: marea/ingest, newName: ghcr.io/marea/ingest, newTag: v0.8.0}
  - {name: marea/tally, newName: ghcr.io/marea/tally, newTag: v0.8.0}
  - {name: marea/console, newName: ghcr.io/marea/console, newTag: v0.8.0}
  - {name: marea/versions, newName: ghcr.io/marea/versions, newTag: v0.8.0}
  - {name: marea/runner, newName: ghcr.io/marea/runner, newTag: v0.8.0}
replicas: [{name: front, count: 2}]
configMapGenerator:
  # The version board watches the tenants' namespaces, and Marea's own services in the management cluster.
  - {name: versions, namespace: marea, literals: ["MAREA_ENVIRONMENT_NAMESPACES=pre=demo+marea@pre-management"]}
  - {name: marea-platform, namespace: marea, behavior: merge, literals: ["MAREA_BLOBS=gs://marea-pre-records/tasks"]}
patches:
  - patch: '- {op: add, path: /spec/hostnames, value: [pre.marea.example.org]}'
    target: {kind: HTTPRoute|GRPCRoute, namespace: marea}
  - patch: '- {op: add, path: /spec/hostnames, value: [grafana.pre.marea.example.org]}'
    target: {kind: HTTPRoute, namespace: monitoring, name: grafana}
  - patch: |-
      - {op: replace, path: /spec/template/spec/hostAliases/0/ip, value: 10.22.31.224}
      - {op: replace, path: /spec/template/spec/hostAliases/1/ip, value: 10.22.31.225}
      - {op: replace, path: /spec/template/spec/hostAliases/2/ip, value: 10.22.31.226}
    target: {kind: Deployment, name: tally}
