# The pods have owners, because Amazon's VPC CNI may give other pods no policies.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: network-probe-server
  annotations:
    checkov.io/skip1: CKV_K8S_40=the user of its image
    checkov.io/skip2: CKV_K8S_8=it runs for seconds
    checkov.io/skip3: CKV_K8S_9=the client waits for it
spec:
  selector: {matchLabels: {app.kubernetes.io/name: network-probe-server}}
  template:
    metadata: {labels: {app.kubernetes.io/name: network-probe-server}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 101, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: server
          image: nginxinc/nginx-unprivileged:1.29-alpine
          command: [nginx, -e, stderr, -c, /probe/nginx.conf, -g, daemon off;]
          resources:
            requests: {cpu: 10m, memory: 8Mi}
            limits: {memory: 64Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: probe, mountPath: /probe}, {name: tmp, mountPath: /tmp}]
      volumes: [{name: probe, configMap: {name: network-probe}}, {name: tmp, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: network-probe-server}
spec:
  selector: {app.kubernetes.io/name: network-probe-server}
  ports: [{name: open, port: 8080}, {name: ingress, port: 8081}, {name: egress, port: 8082}]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: network-probe
  annotations:
    checkov.io/skip1: CKV_K8S_40=the user of its image
spec:
  backoffLimit: 0
  template:
    metadata: {labels: {app.kubernetes.io/name: network-probe}}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      securityContext: {runAsNonRoot: true, runAsUser: 101, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: client
          image: nginxinc/nginx-unprivileged:1.29-alpine
          command: [sh, /probe/probe.sh]
          env: [{name: TRIAL_OPTION, value: --no-isolation}]
          resources:
            requests: {cpu: 10m, memory: 8Mi}
            limits: {memory: 64Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: probe, mountPath: /probe}]
      volumes: [{name: probe, configMap: {name: network-probe}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: network-probe-server}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: network-probe-server}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: network-probe}}}]
      ports: [{port: 8080}, {port: 8082}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: network-probe}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: network-probe}}
  policyTypes: [Ingress, Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: network-probe-server}}}]
      ports: [{port: 8080}, {port: 8081}]
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
