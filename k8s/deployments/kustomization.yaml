# The cluster that runs the tasks of tenants: accounts of the services, fair shares, and the tenant `demo`. k8s/team adds
# further tenants.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [account.yaml, ../tenants/roles, ../tenants/demo, ../fair-share, ../fair-share/queues]
components: [task-servers, ../monitoring/dashboards/tenants, ../monitoring/operator-cluster, ../argocd/keep-data]
patches:
  # The pods of tenants outlive the application, and must stay confined.
  - target: {kind: NetworkPolicy|ValidatingAdmissionPolicy|ValidatingAdmissionPolicyBinding, name: tenant-default|marea-tenant-network}
    patch: |-
      apiVersion: v1
      kind: Any
      metadata:
        name: any
        annotations: {argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
  # The ClusterQueue in `../fair-share/queues` enforces these limits, and the annotations show them to Marea. Argo CD
  # lifts them here only after it has created the queues.
  - patch: |-
      apiVersion: v1
      kind: ResourceQuota
      metadata:
        name: tenant
        namespace: demo
        annotations:
          {marea.dev/cpu: "8", marea.dev/memory: 16Gi, marea.dev/pods: "100", marea.dev/share: "1", argocd.argoproj.io/sync-wave: "1"}
      spec:
        hard: {requests.cpu: null, requests.memory: null, pods: null, count/pods: "1000"}
