# The Redis Cluster, with the size and the password of the overlay `single`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: marea
resources: [../../../redis-cluster, network.yaml]
configMapGenerator:
  - {name: redis, behavior: merge, files: [has-joined.sh]}
patches:
  - path: members.patch.yaml
  - patch: |-
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: --maxmemory}
      - {op: add, path: /spec/template/spec/containers/0/args/-, value: 600mb}
      - {op: replace, path: /spec/volumeClaimTemplates/0/spec/resources/requests/storage, value: 1Gi}
    target: {kind: StatefulSet}
  # An upgrade cannot change a Job, so the CronJob also creates the cluster.
  - patch: '{apiVersion: batch/v1, kind: Job, metadata: {name: redis-form}, $patch: delete}'
  - patch: |-
      - {op: replace, path: /spec/schedule, value: "* * * * *"}
      - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/command, value: [sh, /etc/redis/form.sh]}
      - {op: replace, path: /spec/jobTemplate/spec/template/spec/containers/0/env/0/valueFrom/secretKeyRef/name, value: stores}
    target: {kind: CronJob}
