# Lets cluster-applier act as the cluster's administrator, for tenants with `--cluster-wide`. No installation has this by
# default. If Marea's namespace is not `marea`, change it in the last binding.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [account.yaml]
labels:
  - pairs: {app.kubernetes.io/part-of: marea}
