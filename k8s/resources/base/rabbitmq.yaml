# Three RabbitMQ nodes on different hosts, and if possible in different zones. Quorum queues survive the loss of one.
apiVersion: rabbitmq.com/v1beta1
kind: RabbitmqCluster
metadata:
  name: rabbitmq
spec:
  replicas: 3
  image: rabbitmq:4.1-management
  service:
    type: LoadBalancer
  persistence:
    storage: 50Gi
  resources:
    requests: {cpu: "1", memory: 2Gi}
    limits: {memory: 2Gi}
  # A node transfers its queue leaders before it stops.
  terminationGracePeriodSeconds: 600
  rabbitmq:
    additionalPlugins: [rabbitmq_management, rabbitmq_prometheus]
    additionalConfig: |
      cluster_partition_handling = pause_minority
      # Seconds until the others give up a node that hangs. Until then, queues cannot be bound, and clients that lost their
      # connection cannot publish. The default is 60.
      net_ticktime = 15
      # Adds the third member to queues that were declared while a node was down.
      quorum_queue.continuous_membership_reconciliation.enabled = true
      quorum_queue.continuous_membership_reconciliation.target_group_size = 3
      disk_free_limit.absolute = 5GB
      # By default, the write-ahead log alone may take 512 MiB, and the memory alarm then blocks all publishers.
      raft.wal_max_size_bytes = 32000000
    # After 10 s instead of 3 minutes, a delayed message that its target queue rejected during an outage is sent again.
    advancedConfig: |
      [{rabbit, [{dead_letter_worker_publisher_confirm_timeout, 10000}]}].
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: topology.kubernetes.io/zone
            labelSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
---
# One node at a time, because quorum queues need a majority.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: rabbitmq}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
---
# Raises the delivery limit. By default, RabbitMQ 4 drops a message at its 21st delivery. Also makes a queue with a
# length limit refuse new messages when it is full, instead of dropping the oldest. The Job runs at each sync and always
# sets the same policy. The pattern also matches names with a prefix (MAREA_AMQP_PREFIX). Only the policy with the
# highest priority applies to a queue, so add your own keys to this one (`docs/operation/deploy.md`).
apiVersion: batch/v1
kind: Job
metadata:
  name: rabbitmq-policy
  annotations:
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
    argocd.argoproj.io/sync-wave: "1"
spec:
  backoffLimit: 20
  template:
    metadata:
      labels: {app.kubernetes.io/name: rabbitmq-policy}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: curl
          image: curlimages/curl:8.16.0
          args:
            - --fail-with-body
            - --silent
            - --user
            - $(USER):$(PASSWORD)
            - --request
            - PUT
            - --json
            - '{"pattern": "marea\\.", "apply-to": "queues", "priority": 10, "definition": {"delivery-limit": 2147483647, "overflow": "reject-publish"}}'
            - http://rabbitmq:15672/api/policies/%2F/marea
          env:
            - name: USER
              valueFrom: {secretKeyRef: {name: rabbitmq-default-user, key: username}}
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: rabbitmq-default-user, key: password}}
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
