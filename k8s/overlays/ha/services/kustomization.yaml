# The overlay `single` with two pods per service, and without its Redis and its public passwords.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../single]
replicas: [{name: autoscaler, count: 2}, {name: versions, count: 2}, {name: front, count: 2}]
patches:
  - patch: |-
      - {op: replace, path: /spec/minReplicas, value: 2}
    target: {kind: HorizontalPodAutoscaler}
  - patch: '{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: redis, namespace: marea}, $patch: delete}'
  - patch: '{apiVersion: v1, kind: Service, metadata: {name: redis, namespace: marea}, $patch: delete}'
  - patch: '{apiVersion: v1, kind: Secret, metadata: {name: any}, $patch: delete}'
    target: {kind: Secret, name: stores|marea-platform|marea-tally|marea-ingest|rabbitmq-definitions}
