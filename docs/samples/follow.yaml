# Runs `marea follow` in a namespace of its own, where no tenant can read its token. An operator applies it:
#
#   kubectl apply -f docs/samples/follow.yaml
#   kubectl -n marea-follow create secret generic shop \
#     --from-literal token="$(marea token create --tenant shop --scope read --scope write --note follow)"
#
# For a chart that reads its passwords with `lookup`, add `--scope secrets`.
# For a private repository, add `--from-file git-credentials=FILE`, with a line such as https://USER:TOKEN@git.example.
apiVersion: v1
kind: Namespace
metadata:
  name: marea-follow
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  namespace: marea-follow
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: follow, app.kubernetes.io/instance: shop}
  template:
    metadata:
      labels: {app.kubernetes.io/name: follow, app.kubernetes.io/instance: shop}
    spec:
      # It talks only to Git and to Marea.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: follow
          # Has marea, git, helm and kubectl; see docker/Dockerfile.tools.
          image: ghcr.io/marea/tools:v0.8.0
          command: [marea, follow]
          args: [https://git.example/shop.git, --path, chart, --name, shop, --every, 60s, --repair]
          env:
            - {name: MAREA_SERVER, value: "http://front.marea:8080"}
            - name: MAREA_TOKEN
              valueFrom: {secretKeyRef: {name: shop, key: token}}
            - {name: HOME, value: /tmp}
            - {name: GIT_CONFIG_COUNT, value: "1"}
            - {name: GIT_CONFIG_KEY_0, value: credential.helper}
            # Git would also try to write the file back.
            - {name: GIT_CONFIG_VALUE_0, value: '!f() { test "$1" != get || git credential-store --file /login/git-credentials get; }; f'}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: login, mountPath: /login, readOnly: true}
      volumes:
        - {name: tmp, emptyDir: {sizeLimit: 2Gi}}
        - name: login
          secret: {secretName: shop, optional: true, items: [{key: git-credentials, path: git-credentials}]}
