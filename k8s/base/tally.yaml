# Logs and counts ballots. Serves standings, log and audit.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: tally
  labels: {app.kubernetes.io/name: tally, app.kubernetes.io/part-of: marea, marea.dev/part: service, marea.dev/platform: "true"}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: tally}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tally, app.kubernetes.io/part-of: marea}
    spec:
      serviceAccountName: tally
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: tally}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: tally}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: service
          image: marea/tally
          ports:
            - {name: http, containerPort: 8085}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 768Mi}
          envFrom:
            - configMapRef: {name: tally, optional: true}
          env:
            # Makes glibc return memory to the system after a rebuild.
            - {name: MALLOC_ARENA_MAX, value: "2"}
            - {name: MALLOC_TRIM_THRESHOLD_, value: "131072"}
            - name: MAREA_ADMIN_TOKEN
              valueFrom: {secretKeyRef: {name: marea-admin, key: token, optional: true}}
            - name: MAREA_MONGO
              valueFrom: {secretKeyRef: {name: marea-tally, key: mongo}}
---
apiVersion: v1
kind: Service
metadata:
  name: tally
  labels: {app.kubernetes.io/name: tally, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: tally}
  ports:
    - {name: http, port: 8085, targetPort: http}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: tally
  labels: {app.kubernetes.io/name: tally, app.kubernetes.io/part-of: marea}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tally
  labels: {app.kubernetes.io/name: tally, app.kubernetes.io/part-of: marea}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app.kubernetes.io/name: tally}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: tally
  labels: {app.kubernetes.io/name: tally, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: tally}}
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
      ports: [{port: 5672}, {port: 6379}, {port: 27017}, {port: 7070}]
    # Blob storage of a cloud.
    - ports: [{port: 443}]
