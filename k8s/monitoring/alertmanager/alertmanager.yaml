apiVersion: apps/v1
kind: Deployment
metadata:
  name: alertmanager
  namespace: marea
  labels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: alertmanager}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: alertmanager
          image: prom/alertmanager:v0.28.1
          args:
            - --config.file=/etc/alertmanager/alertmanager.yml
            - --storage.path=/alertmanager
            # One replica needs no peers.
            - --cluster.listen-address=
            # Address for links in alerts: that of `kubectl port-forward`.
            - --web.external-url=http://localhost:9093
          ports: [{name: http, containerPort: 9093}]
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          readinessProbe: {httpGet: {path: /-/ready, port: http}, periodSeconds: 5}
          livenessProbe: {httpGet: {path: /-/healthy, port: http}, periodSeconds: 15, failureThreshold: 8}
          volumeMounts:
            - {name: configuration, mountPath: /etc/alertmanager, readOnly: true}
            - {name: webhook, mountPath: /run/webhook, readOnly: true}
            - {name: data, mountPath: /alertmanager}
      volumes:
        - name: configuration
          configMap: {name: alertmanager}
        - name: webhook
          secret: {secretName: marea-alerts, items: [{key: url, path: url}]}
        # Silences, which are lost with the pod.
        - name: data
          emptyDir: {sizeLimit: 64Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: alertmanager
  namespace: marea
  labels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: alertmanager}
  ports: [{name: http, port: 9093, targetPort: http}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: alertmanager
  namespace: marea
  labels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}}]
      ports: [{port: http}]
  egress:
    # The webhook. Policies know no host names, and behind a Service, the port may differ from that in the URL.
    - ports: [{protocol: TCP}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: send-alerts
  namespace: marea
  labels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: prometheus, app.kubernetes.io/part-of: marea}}
  policyTypes: [Egress]
  egress:
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: alertmanager}}}]
      ports: [{port: 9093}]
