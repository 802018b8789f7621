# Connects cluster-applier, the autoscaler and the version board to another cluster than their own, with kubeconfigs in
# the Secrets `marea-kubeconfig`, `marea-autoscaler-kubeconfig` and `marea-versions-kubeconfig`. Their accounts are in
# `../deployments`. In their own cluster, only the version board has permissions: it reads Marea's workloads.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [versions.yaml]
components: [../tenants/teams]
patches:
  - target: {kind: Deployment, name: cluster-applier|autoscaler|versions}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: any
      spec:
        template:
          spec:
            automountServiceAccountToken: false
            containers:
              - name: service
                env:
                  - {name: MAREA_KUBECONFIG, value: /etc/marea/kubeconfig/config}
                volumeMounts:
                  - {name: kubeconfig, mountPath: /etc/marea/kubeconfig, readOnly: true}
            volumes:
              - name: kubeconfig
                secret: {secretName: marea-kubeconfig}
  - target: {kind: Deployment, name: autoscaler}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: autoscaler
      spec:
        template:
          spec:
            volumes:
              - name: kubeconfig
                secret: {secretName: marea-autoscaler-kubeconfig}
  - target: {kind: Deployment, name: versions}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: versions
      spec:
        template:
          spec:
            volumes:
              - name: kubeconfig
                secret: {secretName: marea-versions-kubeconfig}
  - target: {kind: RoleBinding, name: autoscaler.*|versions}
    patch: |-
      $patch: delete
      apiVersion: rbac.authorization.k8s.io/v1
      kind: RoleBinding
      metadata:
        name: any
configMapGenerator:
  # The namespaces of the tenants in `../deployments`. k8s/team adds its own (`../tenants/teams`). The queue
  # is optional, because PRE and PRO may run a version that does not know the setting.
  - {name: cluster-applier, namespace: marea, literals: [MAREA_WATCH_NAMESPACES=demo, OPTIONAL_MAREA_QUEUE=marea]}
  # The scaling rules of computations read the queues on the servers for tasks.
  - {name: autoscaler, namespace: marea, literals: [MAREA_SCALING_NAMESPACES=demo, MAREA_SCALING_TENANT_HOSTS=task-servers.marea.internal]}
