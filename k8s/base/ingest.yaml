# Accepts ballots over HTTP and gRPC. The memory limit includes 32 MiB of batches, 16 MiB of incomplete requests and up
# to 22,500 connections. A pod is ready when it has read its contests, and then as long as RabbitMQ answers.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ingest
  labels: {app.kubernetes.io/name: ingest, app.kubernetes.io/part-of: marea, marea.dev/part: service, marea.dev/platform: "true"}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: ingest}
  template:
    metadata:
      labels: {app.kubernetes.io/name: ingest, app.kubernetes.io/part-of: marea}
    spec:
      serviceAccountName: ingest
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: ingest}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: ingest}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: service
          image: marea/ingest
          ports:
            - {name: http, containerPort: 8084}
            - {name: direct, containerPort: 8089}
          resources:
            requests: {cpu: 200m, memory: 64Mi}
            limits: {memory: 576Mi}
          envFrom:
            - configMapRef: {name: ingest, optional: true}
          env:
            - name: MAREA_ADMIN_TOKEN
              valueFrom: {secretKeyRef: {name: marea-admin, key: token, optional: true}}
            - name: MAREA_DRAW_KEY
              valueFrom: {secretKeyRef: {name: marea-ingest, key: draw-key, optional: true}}
            - {name: MAREA_CONTESTS, value: /etc/marea/contests}
            # The network policy admits only gateways, Prometheus and kafka-bridge.
            - {name: OPTIONAL_MAREA_TRUSTED_PROXIES, value: "10.0.0.0/8,100.64.0.0/10,172.16.0.0/12,192.168.0.0/16,fc00::/7"}
            # For the Service `votes` of the component `front`.
            - {name: OPTIONAL_MAREA_DIRECT_LISTEN, value: "0.0.0.0:8089"}
          volumeMounts:
            - {name: contests, mountPath: /etc/marea/contests, readOnly: true}
      volumes:
        # One file per contest. Changes are read within a second after they reach the pod. Without this ConfigMap, only
        # the samples are read.
        - name: contests
          configMap: {name: marea-contests, optional: true}
---
apiVersion: v1
kind: Service
metadata:
  name: ingest
  labels: {app.kubernetes.io/name: ingest, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: ingest}
  ports:
    - {name: http, port: 8084, targetPort: http}
    # The same port for gRPC. `appProtocol` makes gateways use HTTP/2 without TLS.
    - {name: grpc, port: 9084, targetPort: http, appProtocol: kubernetes.io/h2c}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: ingest
  labels: {app.kubernetes.io/name: ingest, app.kubernetes.io/part-of: marea}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ingest
  labels: {app.kubernetes.io/name: ingest, app.kubernetes.io/part-of: marea}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app.kubernetes.io/name: ingest}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ingest
  labels: {app.kubernetes.io/name: ingest, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: ingest}}
  policyTypes: [Ingress, Egress]
  ingress:
    # The port also serves metrics, to Prometheus with this label on its namespace or pod.
    - from:
        - namespaceSelector: {matchLabels: {marea.dev/scrapes: "true"}}
        - podSelector: {matchLabels: {marea.dev/scrapes: "true"}}
        - namespaceSelector: {matchLabels: {marea.dev/gateway: "true"}}
        - podSelector: {matchLabels: {app.kubernetes.io/name: front}}
      ports: [{port: http}]
  egress:
    # Stores in this cluster, or in a peered network.
    - to:
        - podSelector: {matchLabels: {marea.dev/part: store}}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
      ports: [{port: 5672}, {port: 6379}, {port: 7070}]
    # Blob storage of a cloud.
    - ports: [{port: 443}]
