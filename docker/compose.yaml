# Runs Marea and the servers that it needs on one machine. Publishes ports on 127.0.0.1 only.
#   docker/init && docker compose -f docker/compose.yaml up --build --wait
# Runs one node of each server. With docker/ha.env, it runs three RabbitMQ nodes and a Redis Cluster of six.
name: marea

x-service: &service
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Longer than the 20 s in which a service finishes its requests and messages.
  stop_grace_period: 30s
  # Builds a missing image instead of asking a registry, where a stranger may own the name. For the same reason, the
  # names begin with `localhost/`.
  pull_policy: never

x-server: &server
  restart: unless-stopped
  security_opt: ["no-new-privileges:true"]

x-build: &build
  context: ..
  dockerfile: docker/Dockerfile

x-build-args: &build-args
  JOBS: ${JOBS:-}

x-logs: &logs
  MAREA_LOG: ${MAREA_LOG:-info}
  MAREA_LOG_FORMAT: json

x-platform: &platform
  <<: *logs
  MAREA_AMQP: "amqp://marea:${RABBITMQ_PASSWORD:?run docker/init first}@rabbitmq:5672/%2f\
    ${MAREA_HA:+,amqp://marea:${RABBITMQ_PASSWORD}@rabbitmq-2:5672/%2f}\
    ${MAREA_HA:+,amqp://marea:${RABBITMQ_PASSWORD}@rabbitmq-3:5672/%2f}"
  MAREA_REDIS: ${MAREA_REDIS_SCHEME:-redis}://:${REDIS_PASSWORD:?run docker/init first}@${MAREA_REDIS_NODES:-redis:6379}
  MAREA_PUBLIC_URL: ${MAREA_PUBLIC_URL:-}
  MAREA_BLOBS: s3://marea
  MAREA_BLOBS_OPTIONS: "aws_endpoint=http://s3:7070,aws_region=us-east-1,aws_allow_http=true,\
    aws_access_key_id=marea,aws_secret_access_key=${S3_SECRET:?run docker/init first}"
  # Servers for tasks. Pods in the `kubernetes` container do not know the names of these containers.
  MAREA_TASK_RABBITMQ: amqp://172.31.240.21:5672
  MAREA_TASK_REDIS: redis://172.31.240.22:6379
  MAREA_TASK_STORAGE: s3://tasks
  MAREA_ADMIN_TOKEN: ${MAREA_ADMIN_TOKEN:?run docker/init first}
  MAREA_INTERNAL_TOKEN: ${MAREA_INTERNAL_TOKEN:?run docker/init first}
  OPTIONAL_MAREA_SECRETS_KEY: ${MAREA_SECRETS_KEY:?run docker/init first}

x-old-services: &old-services
  old-services: {condition: service_completed_successfully}

x-stores: &stores
  <<: *old-services
  rabbitmq-policy: {condition: service_completed_successfully}
  redis: {condition: service_healthy}
  s3: {condition: service_started}
  # Exists only with the profile `ha`. Without this, `up --wait` would report its end as a failure.
  redis-cluster: {condition: service_completed_successfully, required: false}

x-rabbitmq: &rabbitmq
  <<: *server
  image: rabbitmq:4.1-management
  environment: &rabbitmq-environment
    RABBITMQ_DEFAULT_USER: marea
    RABBITMQ_DEFAULT_PASS: ${RABBITMQ_PASSWORD:?run docker/init first}
    RABBITMQ_ERLANG_COOKIE: ${RABBITMQ_COOKIE:?run docker/init first}
  healthcheck: &rabbitmq-health
    # As root, an early check would create `.erlang.cookie` before the server does, which then could not read it.
    test: [CMD, gosu, rabbitmq, rabbitmq-diagnostics, --quiet, check_port_connectivity]
    interval: 5s
    timeout: 10s
    retries: 24
    # A node may have to wait for the two others.
    start_period: 2m

# Commands start the server through the entry point of the image, which changes from root to the user `valkey`.
x-redis: &redis
  <<: *server
  image: valkey/valkey:8.1-alpine
  environment:
    VALKEYCLI_AUTH: ${REDIS_PASSWORD:?run docker/init first}
    REDISCLI_AUTH: ${REDIS_PASSWORD:?run docker/init first}
  healthcheck: &redis-health
    test: [CMD-SHELL, "valkey-cli ping | grep -q PONG"]
    interval: 3s
    timeout: 3s
    retries: 20

x-redis-member: &redis-member
  <<: *redis
  profiles: [ha]
  command: &redis-member-command
    - sh
    - -c
    - >-
      exec docker-entrypoint.sh valkey-server --cluster-enabled yes --cluster-node-timeout 3000 --appendonly yes
      --requirepass "$$VALKEYCLI_AUTH" --masterauth "$$VALKEYCLI_AUTH"

services:
  # --- the services ----------------------------------------------------------------------------
  gateway:
    <<: *service
    image: nginxinc/nginx-unprivileged:1.29-alpine
    pull_policy: missing
    volumes: ["./gateway/nginx.conf:/etc/nginx/nginx.conf:ro"]
    ports: ["127.0.0.1:${MAREA_PORT:-8080}:8080"]
    depends_on: [entrypoint, status-worker, ingest, tally, console]
    # Makes `up --wait` wait until all services are ready. Their own images have no program that could check them.
    healthcheck:
      test:
        - CMD-SHELL
        - >-
          for service in entrypoint:8080 status-worker:8081 yaml-manager:8082 cluster-applier:8083 ingest:8084
          tally:8085 console:8086 versions:8087 autoscaler:8088;
          do wget -q -Y off -O /dev/null "http://$$service/readyz" || { echo "$$service is not ready"; exit 1; }; done
      interval: 5s
      timeout: 10s
      retries: 24

  entrypoint:
    <<: *service
    image: localhost/marea/entrypoint
    build: {<<: *build, args: {<<: *build-args, BIN: entrypoint}}
    environment:
      <<: *platform
      MAREA_RUNNER_IMAGE: ${MAREA_RUNNER_IMAGE:-localhost/marea/runner:dev}
      MAREA_NOTIFY_HOSTS: ${MAREA_NOTIFY_HOSTS:-}
    depends_on: *stores

  yaml-manager:
    <<: *service
    image: localhost/marea/yaml-manager
    build: {<<: *build, args: {<<: *build-args, BIN: yaml-manager}}
    environment: *platform
    depends_on: *stores

  # Shares the network of the `kubernetes` container, because the kubeconfig contains 127.0.0.1. So it has one replica.
  cluster-applier:
    <<: *service
    image: localhost/marea/cluster-applier
    build: {<<: *build, args: {<<: *build-args, BIN: cluster-applier}}
    environment:
      <<: *platform
      MAREA_KUBECONFIG: /kubeconfig/admin.yaml
      MAREA_TASK_RABBITMQ_ADMIN: http://marea:${RABBITMQ_PASSWORD}@172.31.240.21:15672
      MAREA_TASK_REDIS_ADMIN: redis://:${REDIS_PASSWORD}@172.31.240.22:6379
      MAREA_TASK_STORAGE_OPTIONS: "aws_endpoint=http://172.31.240.23:7070,aws_region=us-east-1,\
        aws_access_key_id=marea,aws_secret_access_key=${S3_SECRET}"
      MAREA_TASK_STORAGE_IAM: http://172.31.240.23:7071
      MAREA_TASK_SECRET: ${MAREA_TASK_SECRET:?run docker/init first}
    network_mode: service:kubernetes
    volumes: ["kubeconfig:/kubeconfig:ro"]
    depends_on:
      <<: *stores
      kubernetes: {condition: service_healthy}

  # Scales workloads in the `kubernetes` container. Shares its network, as cluster-applier does.
  autoscaler:
    <<: *service
    image: localhost/marea/autoscaler
    build: {<<: *build, args: {<<: *build-args, BIN: autoscaler}}
    environment:
      <<: *platform
      MAREA_KUBECONFIG: /kubeconfig/admin.yaml
      MAREA_SCALING_RULES: /scaling/rules.yaml
      MAREA_PROMETHEUS_URL: http://prometheus:9090
      # The scaling rules of computations read the queues of their tasks.
      MAREA_SCALING_TENANT_HOSTS: 172.31.240.21
    network_mode: service:kubernetes
    volumes: ["kubeconfig:/kubeconfig:ro", "${MAREA_SCALING_FOLDER:-./scaling}:/scaling:ro"]
    depends_on:
      <<: *old-services
      s3: {condition: service_started}
      kubernetes: {condition: service_healthy}

  # Watches the `kubernetes` container. Shares its network, as cluster-applier does.
  versions:
    <<: *service
    image: localhost/marea/versions
    build: {<<: *build, args: {<<: *build-args, BIN: versions}}
    environment:
      <<: *platform
      MAREA_KUBECONFIG: /kubeconfig/admin.yaml
      MAREA_ENVIRONMENT_NAMESPACES: dev=*
    network_mode: service:kubernetes
    volumes: ["kubeconfig:/kubeconfig:ro"]
    depends_on:
      <<: *old-services
      s3: {condition: service_started}
      kubernetes: {condition: service_healthy}

  status-worker:
    <<: *service
    image: localhost/marea/status-worker
    build: {<<: *build, args: {<<: *build-args, BIN: status-worker}}
    environment: *platform
    depends_on: *stores

  ingest:
    <<: *service
    image: localhost/marea/ingest
    build: {<<: *build, args: {<<: *build-args, BIN: ingest}}
    environment:
      <<: *platform
      MAREA_CONTESTS: /contests
      # Only the gateway has a public port.
      MAREA_TRUSTED_PROXIES: 10.0.0.0/8,172.16.0.0/12,192.168.0.0/16
      MAREA_DRAW_KEY: ${MAREA_DRAW_KEY:?run docker/init first}
    volumes: ["${MAREA_CONTESTS_FOLDER:-../docs/samples/contests}:/contests:ro"]
    ulimits: {nofile: 65536}
    depends_on: *stores

  tally:
    <<: *service
    image: localhost/marea/tally
    build: {<<: *build, args: {<<: *build-args, BIN: tally}}
    environment:
      <<: *platform
      # Makes glibc return memory to the system after a rebuild.
      MALLOC_ARENA_MAX: "2"
      MALLOC_TRIM_THRESHOLD_: "131072"
      MAREA_MONGO: mongodb://marea:${MONGO_PASSWORD:?run docker/init first}@mongo:27017/marea?authSource=admin
    depends_on:
      <<: *stores
      mongo: {condition: service_healthy}

  console:
    <<: *service
    image: localhost/marea/console
    build: {<<: *build, args: {<<: *build-args, BIN: console}}
    environment:
      <<: *logs
      MAREA_SERVER: http://gateway:8080
      # Browsers reach the page over plain HTTP.
      MAREA_SECURE_COOKIE: "false"

  # When the stored format changes, keeps the new services from starting until Compose has stopped all old ones.
  old-services:
    image: curlimages/curl:8.16.0
    environment:
      STORED_FORMAT: "8"
    entrypoint: [sh, /old-services]
    volumes: ["./old-services:/old-services:ro", "format:/home/curl_user"]

  # Runs the command line: docker compose -f docker/compose.yaml run --rm marea list
  marea:
    <<: *service
    restart: "no"
    profiles: [cli]
    image: localhost/marea/marea
    build: {<<: *build, args: {<<: *build-args, BIN: marea}}
    environment:
      MAREA_SERVER: http://gateway:8080
      MAREA_TOKEN: ${MAREA_TOKEN:-${MAREA_ADMIN_TOKEN}}

  # Only builds the image for the pods of `marea run`. README.md shows how to load it into the `kubernetes` container.
  # With the tag `latest`, Kubernetes would ask a registry each time.
  runner:
    <<: *service
    restart: "no"
    profiles: [runner]
    image: localhost/marea/runner:dev
    build: {<<: *build, args: {<<: *build-args, BIN: runner}}
    command: [--version]

  # --- the servers -----------------------------------------------------------------------------
  rabbitmq:
    <<: *rabbitmq
    hostname: rabbitmq
    volumes:
      - ./rabbitmq/rabbitmq.conf:/etc/rabbitmq/conf.d/20-marea.conf:ro
      - ./rabbitmq/enabled_plugins:/etc/rabbitmq/enabled_plugins:ro
      - rabbitmq:/var/lib/rabbitmq
    ports: ["127.0.0.1:15672:15672"]
    networks: {default: {ipv4_address: 172.31.240.21}}

  # By default, RabbitMQ 4 drops a message at its 21st delivery. This policy raises that limit. It also
  # makes a queue with a length limit refuse new messages when it is full, instead of dropping the oldest.
  rabbitmq-policy:
    image: curlimages/curl:8.16.0
    restart: on-failure:5
    environment:
      PASSWORD: ${RABBITMQ_PASSWORD:?run docker/init first}
    entrypoint: [sh, -c]
    command:
      - >-
        exec curl --fail --silent --show-error --retry 5 --retry-connrefused --user "marea:$$PASSWORD" --request PUT
        --header 'content-type: application/json'
        --data '{"pattern":"marea\\.","priority":10,"definition":{"delivery-limit":2147483647,"overflow":"reject-publish"},"apply-to":"queues"}'
        http://rabbitmq:15672/api/policies/%2f/marea
    depends_on:
      rabbitmq: {condition: service_healthy}
      # With the profile `ha`, the services wait for all nodes, so that their queues have three replicas from the start.
      rabbitmq-3: {condition: service_healthy, required: false}

  redis:
    <<: *redis
    command:
      - sh
      - -c
      - exec docker-entrypoint.sh valkey-server --appendonly yes --maxmemory-policy noeviction --requirepass "$$VALKEYCLI_AUTH"
    volumes: ["redis:/data"]

  # Redis for tasks. Marea refuses to give them logins for the one with its own states.
  task-redis:
    <<: *redis
    command:
      - sh
      - -c
      - exec docker-entrypoint.sh valkey-server --appendonly yes --maxmemory-policy noeviction --requirepass "$$VALKEYCLI_AUTH"
    volumes: ["task-redis:/data"]
    networks: {default: {ipv4_address: 172.31.240.22}}

  s3:
    <<: *server
    image: ghcr.io/versity/versitygw:v1.8.0
    environment: &s3-environment
      ROOT_ACCESS_KEY: marea
      ROOT_SECRET_KEY: ${S3_SECRET:?run docker/init first}
    command: [--port, ":7070", --region, us-east-1, --quiet, --iam-standalone-endpoint, /iam/socket, posix, /buckets]
    # Each folder in /buckets is a bucket.
    volumes: ["s3:/buckets/marea", "task-files:/buckets/tasks", "iam:/iam"]
    networks: {default: {ipv4_address: 172.31.240.23}}

  # Users of `s3`, each limited to the folder of one task. Has the same address.
  s3-iam:
    <<: *server
    image: ghcr.io/versity/versitygw:v1.8.0
    environment: *s3-environment
    command: [--port, ":7071", --region, us-east-1, --quiet, iam, --dir, /iam, --private-ports, /iam/socket]
    network_mode: service:s3
    volumes: ["iam:/iam"]

  mongo:
    <<: *server
    image: mongo:8.0
    environment:
      MONGO_INITDB_ROOT_USERNAME: marea
      MONGO_INITDB_ROOT_PASSWORD: ${MONGO_PASSWORD:?run docker/init first}
      # Turns off the allocator's caches per CPU. With them, MongoDB 8 crashes on Linux 6.19 to 7.0.13, and some builds
      # refuse to start on any kernel from 6.19 on (docker-library/mongo#765).
      GLIBC_TUNABLES: glibc.pthread.rseq=1
    command: [--wiredTigerCacheSizeGB, "0.5"]
    volumes: ["mongo:/data/db"]
    healthcheck:
      # Not 127.0.0.1: at the first start, a temporary server answers there while the image creates the user.
      test: [CMD, mongosh, --host, mongo, --quiet, --eval, "db.adminCommand('ping').ok || quit(1)"]
      interval: 5s
      timeout: 10s
      retries: 24

  # The cluster for the objects of tasks, with one node. It must be privileged to run containers.
  kubernetes:
    image: rancher/k3s:v1.34.1-k3s1
    restart: unless-stopped
    privileged: true
    # k3s keeps its node only if its name, its address and its password in /etc/rancher/node stay the same.
    hostname: kubernetes
    command: [server, --disable=traefik, --disable=servicelb, --write-kubeconfig=/kubeconfig/admin.yaml,
      # Readable for cluster-applier, which does not run as root.
      --write-kubeconfig-mode=644]
    tmpfs: [/run, /var/run]
    volumes: ["kubernetes:/var/lib/rancher/k3s", "kubernetes-node:/etc/rancher/node", "kubeconfig:/kubeconfig"]
    networks: {default: {ipv4_address: 172.31.240.24, aliases: [cluster-applier, autoscaler, versions]}}
    healthcheck:
      test: [CMD, kubectl, --kubeconfig=/kubeconfig/admin.yaml, get, --raw=/readyz]
      interval: 5s
      timeout: 5s
      retries: 36

  # --- observation and load --------------------------------------------------------------------
  prometheus:
    <<: *server
    image: prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yaml, --storage.tsdb.path=/prometheus,
      --storage.tsdb.retention.time=7d, "--web.external-url=http://127.0.0.1:9090"]
    volumes: ["./prometheus:/etc/prometheus:ro", "../k8s/monitoring/rules:/etc/marea-rules:ro", "prometheus:/prometheus"]
    ports: ["127.0.0.1:9090:9090"]

  # Sends alerts to the webhook in ALERTS_URL. Without that variable, it has no container.
  alertmanager:
    <<: *server
    image: prom/alertmanager:v0.28.1
    deploy: {replicas: "0${ALERTS_URL:+1}"}
    environment:
      ALERTS_URL: ${ALERTS_URL:-}
    entrypoint: [sh, -ec]
    command:
      - |
        printf %s "$$ALERTS_URL" >/run/webhook/url
        grep -Eq '^https?://[^/?#[:space:]]+([/?][^[:space:]]*)?$$' /run/webhook/url ||
          { echo 'ALERTS_URL is not a valid URL; expected one such as https://alerts.example/hook' >&2; exit 2; }
        exec alertmanager --config.file=/etc/alertmanager/alertmanager.yml --storage.path=/alertmanager \
          --cluster.listen-address= --web.external-url=http://127.0.0.1:9093
    tmpfs: ["/run/webhook:uid=65534"]
    volumes: ["../k8s/monitoring/alertmanager/config.yaml:/etc/alertmanager/alertmanager.yml:ro"]
    ports: ["127.0.0.1:9093:9093"]
    networks: {default: {aliases: [alertmanager.marea.invalid]}}
    healthcheck:
      test: [CMD, wget, -q, -Y, "off", -O, /dev/null, "http://127.0.0.1:9093/-/ready"]
      interval: 5s
      timeout: 5s
      retries: 12

  grafana:
    <<: *server
    image: grafana/grafana:12.1.0
    environment:
      GF_SECURITY_ADMIN_PASSWORD: ${GRAFANA_PASSWORD:?run docker/init first}
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      MAREA_URL: http://gateway:8080
      # Only standings need it. docs/contests/grafana.md shows how to create it.
      MAREA_TOKEN: ${GRAFANA_MAREA_TOKEN:-}
      SCRAPE_INTERVAL: 5s
    volumes:
      - ../k8s/grafana/grafana.ini:/etc/grafana/grafana.ini:ro
      - ../k8s/grafana/provisioning:/etc/grafana/provisioning:ro
      - ../k8s/monitoring/dashboards/contests.json:/etc/grafana/dashboards/contests.json:ro
      - ../k8s/monitoring/dashboards/standings.json:/etc/grafana/dashboards/standings.json:ro
      - ./grafana/dashboards:/etc/grafana/dashboards/compose:ro
      - grafana:/var/lib/grafana
    ports: ["127.0.0.1:3000:3000"]
    depends_on: [prometheus]

  locust:
    <<: *server
    image: localhost/marea/locust
    build: {<<: *build, target: locust}
    pull_policy: never
    environment:
      # Needs the scope `ballots`. Only some contests require a token.
      MAREA_TOKEN: ${MAREA_TOKEN:-}
    command: [--host, "http://gateway:8080", --contest, bands, HttpVoter]
    ports: ["127.0.0.1:8089:8089"]
    depends_on: [gateway]

  # --- profile `ha`: two more RabbitMQ nodes, and a Redis Cluster of six ------------------------
  rabbitmq-2:
    <<: *rabbitmq
    profiles: [ha]
    hostname: rabbitmq-2
    command: [bash, /etc/rabbitmq/start-member, rabbitmq]
    volumes:
      - ./rabbitmq/rabbitmq.conf:/etc/rabbitmq/conf.d/20-marea.conf:ro
      - ./rabbitmq/member.conf:/etc/rabbitmq/conf.d/30-member.conf:ro
      - ./rabbitmq/start-member:/etc/rabbitmq/start-member:ro
      - ./rabbitmq/enabled_plugins:/etc/rabbitmq/enabled_plugins:ro
      - rabbitmq-2:/var/lib/rabbitmq
    depends_on: [rabbitmq]

  rabbitmq-3:
    <<: *rabbitmq
    profiles: [ha]
    hostname: rabbitmq-3
    command: [bash, /etc/rabbitmq/start-member, rabbitmq-2]
    volumes:
      - ./rabbitmq/rabbitmq.conf:/etc/rabbitmq/conf.d/20-marea.conf:ro
      - ./rabbitmq/member.conf:/etc/rabbitmq/conf.d/30-member.conf:ro
      - ./rabbitmq/start-member:/etc/rabbitmq/start-member:ro
      - ./rabbitmq/enabled_plugins:/etc/rabbitmq/enabled_plugins:ro
      - rabbitmq-3:/var/lib/rabbitmq
    depends_on: [rabbitmq-2]

  redis-1: {<<: *redis-member, volumes: ["redis-1:/data"], networks: {default: {ipv4_address: 172.31.240.11}}}
  redis-2: {<<: *redis-member, volumes: ["redis-2:/data"], networks: {default: {ipv4_address: 172.31.240.12}}}
  redis-3: {<<: *redis-member, volumes: ["redis-3:/data"], networks: {default: {ipv4_address: 172.31.240.13}}}
  redis-4: {<<: *redis-member, volumes: ["redis-4:/data"], networks: {default: {ipv4_address: 172.31.240.14}}}
  redis-5: {<<: *redis-member, volumes: ["redis-5:/data"], networks: {default: {ipv4_address: 172.31.240.15}}}
  redis-6: {<<: *redis-member, volumes: ["redis-6:/data"], networks: {default: {ipv4_address: 172.31.240.16}}}

  # Creates the cluster of six nodes if it does not exist. The services start afterwards.
  redis-cluster:
    <<: *redis
    profiles: [ha]
    restart: on-failure:5
    healthcheck: {disable: true}
    command:
      - sh
      - -c
      - >-
        valkey-cli -h 172.31.240.11 cluster info | grep -q cluster_state:ok ||
        valkey-cli --cluster create 172.31.240.11:6379 172.31.240.12:6379 172.31.240.13:6379
        172.31.240.14:6379 172.31.240.15:6379 172.31.240.16:6379 --cluster-replicas 1 --cluster-yes
    depends_on:
      redis-1: {condition: service_healthy}
      redis-2: {condition: service_healthy}
      redis-3: {condition: service_healthy}
      redis-4: {condition: service_healthy}
      redis-5: {condition: service_healthy}
      redis-6: {condition: service_healthy}

# Fixed addresses, because nodes of a Redis Cluster store each other's address, k3s stores its own, and tasks get those
# of their servers.
networks:
  default:
    ipam:
      config:
        - subnet: 172.31.240.0/24
          ip_range: 172.31.240.128/25

volumes:
  rabbitmq:
  rabbitmq-2:
  rabbitmq-3:
  redis:
  redis-1:
  redis-2:
  redis-3:
  redis-4:
  redis-5:
  redis-6:
  task-redis:
  task-files:
  iam:
  s3:
  mongo:
  kubernetes:
  kubernetes-node:
  kubeconfig:
  format:
  prometheus:
  grafana:
