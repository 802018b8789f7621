# Runs after the Deployments are applied, so they do not create the deleted ReplicaSets again.
apiVersion: batch/v1
kind: Job
metadata:
  name: stop-old-services
  namespace: marea
  labels: {app.kubernetes.io/name: stop-old-services, app.kubernetes.io/part-of: marea}
  annotations:
    # A hook of the phase PostSync would wait for the new pods, and they for it.
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
    checkov.io/skip1: CKV_K8S_38=It calls the API server
spec:
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {app.kubernetes.io/name: stop-old-services, app.kubernetes.io/part-of: marea, marea.dev/format: "8"}
    spec:
      serviceAccountName: stop-old-services
      # A network policy may take effect only after the first attempt, and a new pod would be as early.
      restartPolicy: OnFailure
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # Services of a newer format keep running, so a revert never brings an older version to their data.
      containers:
        - &kubectl
          name: older-formats
          image: registry.k8s.io/kubectl:v1.34.3
          args: [delete, replicasets, --wait=false, "--selector=$(SERVICES), marea.dev/format<$(FORMAT)"]
          env:
            - name: SERVICES
              value: >-
                app.kubernetes.io/part-of=marea, app.kubernetes.io/name in
                (autoscaler, cluster-applier, console, entrypoint, ingest, status-worker, tally, versions, yaml-manager)
            - name: FORMAT
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['marea.dev/format']"}}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
        - <<: *kubectl
          name: no-format
          args: [delete, replicasets, --wait=false, "--selector=$(SERVICES), !marea.dev/format"]
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: stop-old-services
  namespace: marea
  labels: {app.kubernetes.io/name: stop-old-services, app.kubernetes.io/part-of: marea}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: stop-old-services
  namespace: marea
  labels: {app.kubernetes.io/name: stop-old-services, app.kubernetes.io/part-of: marea}
rules:
  - {apiGroups: [apps], resources: [replicasets], verbs: [list, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: stop-old-services
  namespace: marea
  labels: {app.kubernetes.io/name: stop-old-services, app.kubernetes.io/part-of: marea}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: stop-old-services}
subjects:
  - {kind: ServiceAccount, name: stop-old-services, namespace: marea}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: stop-old-services
  namespace: marea
  labels: {app.kubernetes.io/name: stop-old-services, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: stop-old-services}}
  policyTypes: [Egress]
  egress:
    # API servers (8443: minikube).
    - ports: [{port: 443}, {port: 6443}, {port: 8443}]
