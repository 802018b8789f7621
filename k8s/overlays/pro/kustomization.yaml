# PRO: the tag changes only through a reviewed pull request.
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
  # This version board shows all environments: the tenants' namespaces, and Marea's own services in the management
  # clusters. The values are contexts of the kubeconfig in the Secret `marea-versions-kubeconfig`.
  - name: versions
    namespace: marea
    literals:
      - MAREA_ENVIRONMENTS=dev,pre,pro
      - MAREA_ENVIRONMENT_CLUSTERS=dev=dev-deployments,pre=pre-deployments,pro=pro-deployments
      - MAREA_ENVIRONMENT_NAMESPACES=dev=demo+marea@dev-management,pre=demo+marea@pre-management,pro=demo+marea@pro-management
  - {name: marea-platform, namespace: marea, behavior: merge, literals: ["MAREA_BLOBS=gs://marea-pro-records/tasks"]}
patches:
  - patch: '- {op: replace, path: /spec/minReplicas, value: 3}'
    target: {kind: HorizontalPodAutoscaler, name: entrypoint|ingest|tally|status-worker}
  - patch: '- {op: add, path: /spec/hostnames, value: [marea.example.org]}'
    target: {kind: HTTPRoute|GRPCRoute, namespace: marea}
  - patch: '- {op: add, path: /spec/hostnames, value: [grafana.marea.example.org]}'
    target: {kind: HTTPRoute, namespace: monitoring, name: grafana}
  - patch: |-
      - {op: replace, path: /spec/template/spec/hostAliases/0/ip, value: 10.38.31.224}
      - {op: replace, path: /spec/template/spec/hostAliases/1/ip, value: 10.38.31.225}
      - {op: replace, path: /spec/template/spec/hostAliases/2/ip, value: 10.38.31.226}
    target: {kind: Deployment, name: tally}
