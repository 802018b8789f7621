# docs/operation/helm.md shows a complete example, and examples/eks.yaml one for AWS.

image:
  # Prefix of Marea's images. Pods of tenants pull the image `runner` from it without a login.
  registry: ghcr.io/marea
  # By default the chart's appVersion.
  tag: ""

# Marea's own servers. docs/reference/settings.md has the formats.
stores:
  # Folder in the object storage: s3://BUCKET/PREFIX or gs://BUCKET/PREFIX.
  blobs: ""
  # Secret with the following four keys, instead of their values here.
  existingSecret: ""
  amqp: ""
  redis: ""
  mongo: ""
  # Not needed with workload identity.
  blobs-options: ""

# Servers for tasks (docs/operation/servers-for-tasks.md). Computations need RabbitMQ and storage.
tasks:
  # Secret with the following keys, instead of their values here.
  existingSecret: ""
  rabbitmq: ""
  rabbitmq-admin: ""
  redis: ""
  redis-admin: ""
  storage: ""
  storage-options: ""
  storage-iam: ""
  storage-shared: false
  python-index: ""

keys:
  # Secret with `token` (the administrator's), `internal-token`, `draw-key`, `task-secret` and `secrets-key`, without
  # which Marea refuses the Secrets of tasks. By default, the chart generates them once. It needs the cluster for that,
  # so `helm template` and Argo CD require this value.
  existingSecret: ""

network:
  # Before each installation and upgrade, the Job `network-probe` fails unless the network enforces policies. Turn that
  # off only for a trial by one person.
  isolation: true
  # Where the services reach `stores` and `tasks`.
  stores:
    # Peers, as in a NetworkPolicy. If empty, any address.
    to: []
    # The chart adds the ports in `stores` and `tasks`, but does not read those in an existing Secret.
    ports: [80, 443, 5671, 5672, 6379, 7070, 7071, 9000, 15671, 15672, 27017]
  # Where pods of tenants reach the servers that they ask for.
  tasks:
    # Required with `tasks`: peers, as in a NetworkPolicy, or [] if these servers have public addresses. Do not include
    # Marea's own servers.
    # to: [{ipBlock: {cidr: 10.20.0.7/32}}]
    ports: {rabbitmq: 5672, redis: 6379, storage: 7070}
  # ServiceAccounts that may change the network policies of tenants. If Helm runs in a pod, name its account:
  # system:serviceaccount:flux-system:helm-controller.
  administrators: []
  # Writes the ports in the services' network policies as single numbers, without names and ranges. Amazon's VPC CNI
  # needs that.
  explicitPorts: false

# New namespaces, one per tenant. `quota` changes entries of the ResourceQuota in k8s/tenants/base/quota.yaml,
# and null removes one. `workerMemory` is the most memory of one container, by default 8Gi:
#   demo: {quota: {requests.cpu: 32, requests.memory: 128Gi}, workerMemory: 64Gi}
tenants: {}

front:
  serviceType: ClusterIP
  # By default the nginx image in k8s/front.
  image: ""

# Stops the old services when an upgrade changes the stored format (docs/operation/upgrade.md).
kubectl:
  # An image whose entry point is kubectl. By default that in k8s/stop-old-services.
  image: ""

# An Ingress to `front`, for HTTP. docs/operation/helm.md says what its controller has to allow.
ingress:
  enabled: false
  # By default the cluster's default IngressClass.
  className: ""
  # Host names. The first one is the default of the setting `public_url`, for links and QR codes.
  hosts: []
  tls:
    # Without TLS, links begin with http://, and the login cookie is also sent over HTTP.
    enabled: true
    # Secret with the certificate. Not needed if the controller has it, for example from an annotation.
    secretName: ""
  annotations: {}
  # Required: addresses or networks of the proxies, such as the controller's pods or the load balancer's subnets. `front`
  # takes the client's address from X-Forwarded-For only if one of them connects. Anybody in them can claim any address.
  trustedProxies: []

# With a webhook, the chart adds Prometheus and Alertmanager, which send alerts to it (docs/operation/alerts.md).
alerts:
  url: ""
  # Secret with the key `url`, instead of its value here.
  existingSecret: ""
  # HOST:PORT of the plugin rabbitmq_prometheus on each node of your broker. Alerts on queues need it.
  rabbitmq: []
  # By default the images in k8s. Both pods also get `defaults.pod`.
  images: {prometheus: "", alertmanager: ""}

# The service kafka-bridge, which casts the records of Kafka topics (docs/contests/kafka.md). Its other settings, such as
# kafka_user, and its replicas are under services.kafka-bridge.
kafka:
  enabled: false
  # HOST:PORT of some brokers.
  brokers: []
  # Each topic with its contest and any fixed fields: {winners: "olympics?outcome=winner"}.
  topics: {}
  # Secret with the key `token`, a token with the scope `ballots`, and for kafka_user the key `password`. All keys are
  # also files in /etc/marea/kafka, for certificates.
  existingSecret: marea-kafka
  # Where the brokers are: peers, as in a NetworkPolicy. If empty, any address. The ports are 9092 to 9094, 9096, and
  # those in `brokers`.
  to: []

# Rules of Marea's autoscaler, with the keys `sources` and `rules` (docs/scaling/rules.md).
scalingRules: {}

# Options for all services and `front`. They are the same as under `services`, which takes precedence: its maps are
# merged with these, and its lists replace these. `settings` here must be settings of every service.
defaults:
  # cpu: a HorizontalPodAutoscaler on CPU use; without metrics-server, it keeps minReplicas.
  # adapter: on requests and queues; needs k8s/monitoring/adapter, which cannot run next to KEDA's adapter.
  # rule: only for kafka-bridge, where it is the default instead of cpu. Marea's autoscaler follows the lag; needs
  # `alerts`, or the setting prometheus_url of autoscaler.
  # none: no HorizontalPodAutoscaler. autoscaler, versions and front never have one.
  autoscaling: cpu

# Options per service, for example:
#   entrypoint:
#     settings: {spot_workers: true, cors_origin: [https://board.example]}   # docs/reference/settings.md
#     secretSettings: {oidc_client_secret: {name: SECRET, key: KEY}}
#     env: [{name: HTTPS_PROXY, value: "http://proxy:3128"}]
#     egress: [{ports: [{port: 3128}]}]                                      # further rules of its NetworkPolicy
#     minReplicas: 3                                                         # without autoscaling, the number of pods
#     maxReplicas: 20
#     resources: {limits: {memory: 512Mi}}
#     pod: {nodeSelector: {pool: system}, imagePullSecrets: [{name: registry}]}   # fields of the pod's spec
#     volumes: [{name: authority, configMap: {name: authority}}]
#     volumeMounts: [{name: authority, mountPath: /etc/authority}]
#     serviceAccountAnnotations: {iam.gke.io/gcp-service-account: ACCOUNT}
services: {}
