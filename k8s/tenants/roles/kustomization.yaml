# Permissions of a tenant's ServiceAccount and of the services in the namespaces of tenants. `../base` binds the roles
# in each namespace, and only `nodes.yaml` is for the whole cluster.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [roles.yaml, network.yaml, pods.yaml, nodes.yaml]
