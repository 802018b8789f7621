# A Redis Cluster of six nodes, for `../resources` and `../overlays/ha`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [redis.yaml, jobs.yaml]
configMapGenerator:
  - name: redis
    files: [redis.conf, form.sh]
