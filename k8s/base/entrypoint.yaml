# Accepts tasks over HTTP. The memory limit includes 64 MiB for request bodies.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: entrypoint
  labels: {app.kubernetes.io/name: entrypoint, app.kubernetes.io/part-of: marea, marea.dev/part: service, marea.dev/platform: "true"}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: entrypoint}
  template:
    metadata:
      labels: {app.kubernetes.io/name: entrypoint, app.kubernetes.io/part-of: marea}
    spec:
      serviceAccountName: entrypoint
      automountServiceAccountToken: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: entrypoint}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: entrypoint}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: service
          image: marea/entrypoint
          ports:
            - {name: http, containerPort: 8080}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 256Mi}
          envFrom:
            - configMapRef: {name: entrypoint, optional: true}
          env:
            - name: OPTIONAL_MAREA_SECRETS_KEY
              valueFrom: {secretKeyRef: {name: marea-keys, key: secrets-key, optional: true}}
            - name: MAREA_INTERNAL_TOKEN
              valueFrom: {secretKeyRef: {name: marea-platform, key: internal-token}}
            - name: MAREA_ADMIN_TOKEN
              valueFrom: {secretKeyRef: {name: marea-admin, key: token, optional: true}}
            # Image for the pods of `marea run`. The overlay sets it like the other images (`images.config.yaml`).
            - {name: MAREA_RUNNER_IMAGE, value: marea/runner}
            # Servers for tasks, without their logins. Computations get all of them.
            - name: MAREA_TASK_RABBITMQ
              valueFrom: {secretKeyRef: {name: marea-tasks, key: rabbitmq, optional: true}}
            - name: MAREA_TASK_REDIS
              valueFrom: {secretKeyRef: {name: marea-tasks, key: redis, optional: true}}
            - name: MAREA_TASK_STORAGE
              valueFrom: {secretKeyRef: {name: marea-tasks, key: storage, optional: true}}
---
apiVersion: v1
kind: Service
metadata:
  name: entrypoint
  labels: {app.kubernetes.io/name: entrypoint, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: entrypoint}
  ports:
    - {name: http, port: 8080, targetPort: http}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: entrypoint
  labels: {app.kubernetes.io/name: entrypoint, app.kubernetes.io/part-of: marea}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: entrypoint
  labels: {app.kubernetes.io/name: entrypoint, app.kubernetes.io/part-of: marea}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app.kubernetes.io/name: entrypoint}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: entrypoint
  labels: {app.kubernetes.io/name: entrypoint, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: entrypoint}}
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
    - to: [{podSelector: {matchLabels: {app.kubernetes.io/name: cluster-applier}}}]
      ports: [{port: 8083}]
