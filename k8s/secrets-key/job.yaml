# Runs in the wave before the services. Its account may only create Secrets, so it can neither read nor replace a key.
apiVersion: batch/v1
kind: Job
metadata:
  name: create-secrets-key
  namespace: marea
  labels: {app.kubernetes.io/name: create-secrets-key, app.kubernetes.io/part-of: marea}
  annotations:
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
    argocd.argoproj.io/sync-wave: "-1"
    checkov.io/skip1: CKV_K8S_38=It calls the API server
spec:
  template:
    metadata:
      labels: {app.kubernetes.io/name: create-secrets-key, app.kubernetes.io/part-of: marea}
    spec:
      serviceAccountName: create-secrets-key
      # A network policy may take effect only after the first attempt, and a new pod would be as early.
      restartPolicy: OnFailure
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: curl
          image: curlimages/curl:8.16.0
          command:
            - sh
            - -euc
            - |
              account=/var/run/secrets/kubernetes.io/serviceaccount
              key=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
              test ${#key} = 64
              # Through standard input, because the node shows arguments to all its users.
              status=$(curl --silent --show-error --max-time 20 --config - <<END
              url = https://$KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT/api/v1/namespaces/marea/secrets
              cacert = $account/ca.crt
              oauth2-bearer = $(cat $account/token)
              json = {"metadata":{"name":"marea-keys"},"stringData":{"secrets-key":"$key"}}
              output = /dev/null
              write-out = %{http_code}
              END
              )
              case $status in
                201) echo 'created the Secret marea-keys; keep a copy of it' ;;
                409) echo 'the Secret marea-keys exists' ;;
                *) echo "cannot create the Secret marea-keys: status $status"; exit 1 ;;
              esac
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: create-secrets-key
  namespace: marea
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: create-secrets-key
  namespace: marea
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: create-secrets-key
  namespace: marea
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: create-secrets-key}
subjects:
  - {kind: ServiceAccount, name: create-secrets-key, namespace: marea}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: create-secrets-key
  namespace: marea
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: create-secrets-key}}
  policyTypes: [Egress]
  egress:
    # API servers.
    - ports: [{port: 443}, {port: 6443}]
