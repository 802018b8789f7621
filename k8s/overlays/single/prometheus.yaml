apiVersion: apps/v1
kind: Deployment
metadata:
  name: prometheus
  namespace: marea
  labels: {app.kubernetes.io/name: prometheus, app.kubernetes.io/part-of: marea, marea.dev/scrapes: "true"}
  annotations:
    checkov.io/skip1: CKV_K8S_38=it asks the API server whom to scrape
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: prometheus}}
  # Two pods cannot share the folder.
  strategy: {type: Recreate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: prometheus, app.kubernetes.io/part-of: marea, marea.dev/scrapes: "true"}
    spec:
      serviceAccountName: prometheus
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: prometheus
          image: prom/prometheus:v3.5.0
          args:
            - --config.file=/etc/prometheus/prometheus.yml
            - --storage.tsdb.path=/prometheus
            - --storage.tsdb.retention.time=2d
            - --storage.tsdb.retention.size=1GB
            # Address for links in alerts: that of `kubectl port-forward`.
            - --web.external-url=http://localhost:9090
          ports: [{name: http, containerPort: 9090}]
          resources:
            requests: {cpu: 100m, memory: 192Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          readinessProbe: {httpGet: {path: /-/ready, port: http}, periodSeconds: 5}
          livenessProbe: {httpGet: {path: /-/healthy, port: http}, periodSeconds: 15, failureThreshold: 8}
          volumeMounts:
            - {name: configuration, mountPath: /etc/prometheus/prometheus.yml, subPath: prometheus.yml, readOnly: true}
            - {name: rules, mountPath: /etc/prometheus/rules, readOnly: true}
            - {name: data, mountPath: /prometheus}
      volumes:
        - name: configuration
          configMap: {name: prometheus}
        - name: rules
          configMap: {name: prometheus-rules}
        # Keeps two days of metrics, which are lost with the pod.
        - name: data
          emptyDir: {sizeLimit: 2Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: prometheus
  namespace: marea
  labels: {app.kubernetes.io/name: prometheus, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: prometheus}
  ports: [{name: http, port: 9090, targetPort: http}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: prometheus, namespace: marea}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: prometheus, namespace: marea}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: prometheus, namespace: marea}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: prometheus}
subjects: [{kind: ServiceAccount, name: prometheus, namespace: marea}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: prometheus, namespace: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}
  policyTypes: [Ingress, Egress]
  ingress:
    - from: [{podSelector: {matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [prometheus-adapter, autoscaler, grafana]}]}}]
      ports: [{port: http}]
  egress:
    - to: [{podSelector: {}}]
      ports: [{port: 8080, endPort: 8088}, {port: 15692}]
    # The API server, which lists the pods.
    - ports: [{port: 443}, {port: 6443}, {port: 8443}]
