# Applies tasks. `k8s/tenants` contains its permissions in the cluster: one RoleBinding per namespace. Outside of them,
# it may only read nodes.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cluster-applier
  labels: {app.kubernetes.io/name: cluster-applier, app.kubernetes.io/part-of: marea, marea.dev/part: service, marea.dev/platform: "true"}
  annotations:
    checkov.io/skip1: CKV_K8S_38=it is the service that talks to the API server
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: cluster-applier}
  template:
    metadata:
      labels: {app.kubernetes.io/name: cluster-applier, app.kubernetes.io/part-of: marea}
    spec:
      serviceAccountName: cluster-applier
      automountServiceAccountToken: true
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: cluster-applier}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: cluster-applier}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: service
          image: marea/cluster-applier
          ports:
            - {name: http, containerPort: 8083}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
            limits: {memory: 512Mi}
          envFrom:
            - configMapRef: {name: cluster-applier, optional: true}
          env:
            - name: OPTIONAL_MAREA_SECRETS_KEY
              valueFrom: {secretKeyRef: {name: marea-keys, key: secrets-key, optional: true}}
            - name: MAREA_INTERNAL_TOKEN
              valueFrom: {secretKeyRef: {name: marea-platform, key: internal-token}}
            # Servers for tasks. Without this Secret, tasks cannot ask for any.
            - name: MAREA_TASK_RABBITMQ
              valueFrom: {secretKeyRef: {name: marea-tasks, key: rabbitmq, optional: true}}
            - name: MAREA_TASK_RABBITMQ_ADMIN
              valueFrom: {secretKeyRef: {name: marea-tasks, key: rabbitmq-admin, optional: true}}
            - name: MAREA_TASK_REDIS
              valueFrom: {secretKeyRef: {name: marea-tasks, key: redis, optional: true}}
            - name: MAREA_TASK_REDIS_ADMIN
              valueFrom: {secretKeyRef: {name: marea-tasks, key: redis-admin, optional: true}}
            - name: MAREA_TASK_STORAGE
              valueFrom: {secretKeyRef: {name: marea-tasks, key: storage, optional: true}}
            - name: MAREA_TASK_STORAGE_OPTIONS
              valueFrom: {secretKeyRef: {name: marea-tasks, key: storage-options, optional: true}}
            - name: MAREA_TASK_STORAGE_IAM
              valueFrom: {secretKeyRef: {name: marea-tasks, key: storage-iam, optional: true}}
            - name: MAREA_TASK_STORAGE_SHARED
              valueFrom: {secretKeyRef: {name: marea-tasks, key: storage-shared, optional: true}}
            - name: MAREA_TASK_PYTHON_INDEX
              valueFrom: {secretKeyRef: {name: marea-tasks, key: python-index, optional: true}}
            - name: MAREA_TASK_SECRET
              valueFrom: {secretKeyRef: {name: marea-tasks, key: secret, optional: true}}
---
apiVersion: v1
kind: Service
metadata:
  name: cluster-applier
  labels: {app.kubernetes.io/name: cluster-applier, app.kubernetes.io/part-of: marea}
spec:
  selector: {app.kubernetes.io/name: cluster-applier}
  ports:
    - {name: http, port: 8083, targetPort: http}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: cluster-applier
  labels: {app.kubernetes.io/name: cluster-applier, app.kubernetes.io/part-of: marea}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cluster-applier
  labels: {app.kubernetes.io/name: cluster-applier, app.kubernetes.io/part-of: marea}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {app.kubernetes.io/name: cluster-applier}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cluster-applier
  labels: {app.kubernetes.io/name: cluster-applier, app.kubernetes.io/part-of: marea}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: cluster-applier}}
  policyTypes: [Ingress, Egress]
  ingress:
    # The port also serves metrics, to Prometheus with this label on its namespace or pod.
    - from:
        - namespaceSelector: {matchLabels: {marea.dev/scrapes: "true"}}
        - podSelector: {matchLabels: {marea.dev/scrapes: "true"}}
        - podSelector: {matchLabels: {app.kubernetes.io/name: entrypoint}}
        - podSelector: {matchLabels: {app.kubernetes.io/name: status-worker}}
      ports: [{port: http}]
  egress:
    # Stores in this cluster, or in a peered network. The ports 15672 (RabbitMQ) and 7071 (S3) create logins for tasks.
    - to:
        - podSelector: {matchLabels: {marea.dev/part: store}}
        - ipBlock: {cidr: 10.0.0.0/8}
        - ipBlock: {cidr: 172.16.0.0/12}
        - ipBlock: {cidr: 192.168.0.0/16}
      ports: [{port: 5672}, {port: 6379}, {port: 7070}, {port: 7071}, {port: 15672}]
    # Blob storage of a cloud, and API servers (8443: minikube).
    - ports: [{port: 443}, {port: 6443}, {port: 8443}]
