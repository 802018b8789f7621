# Values for the stores in stores/. k8s/check-helm also renders them.
image: {registry: localhost/marea, tag: e2e}
stores:
  blobs: s3://marea/records
  amqp: amqp://marea:single@rabbitmq.marea:5672/%2f
  redis: redis://:single@redis.marea:6379
  mongo: mongodb://marea:single@mongodb.marea:27017/marea?authSource=admin
  blobs-options: aws_endpoint=http://s3.marea:7070,aws_region=us-east-1,aws_allow_http=true,aws_access_key_id=marea,aws_secret_access_key=single-cluster
tasks:
  rabbitmq: amqp://task-servers.marea:5672
  rabbitmq-admin: http://marea:only-for-tests@task-servers.marea:15672
  storage: s3://tasks
  storage-options: aws_endpoint=http://task-servers.marea:7070,aws_access_key_id=marea,aws_secret_access_key=only-for-tests
  storage-iam: http://task-servers.marea:7071
network:
  tasks:
    to:
      - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: marea}}
        podSelector: {matchLabels: {app.kubernetes.io/name: task-servers}}
tenants:
  physics: {quota: {requests.cpu: 4}}
# Fits on two cores.
defaults:
  minReplicas: 1
  resources: {requests: {cpu: 20m}}
