# One namespace of a tenant. k8s/team or an overlay sets its name with `namespace:`, which also renames the Namespace,
# and can adjust the quota (k8s/README.md).
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: tenant
resources: [namespace.yaml, quota.yaml, network.yaml, account.yaml]
# No task can take over an object with this label.
labels: [{pairs: {app.kubernetes.io/part-of: marea}}]
