# Up to the targets of RabbitMQ, this is a copy of ../single/prometheus-config.yaml. k8s/check compares them.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files: [/etc/prometheus/rules/*.yaml]
# The file exists only with `../../monitoring/alertmanager`.
alerting: {alertmanagers: [{file_sd_configs: [{files: [/etc/prometheus/rules/alertmanagers.json]}]}]}
scrape_configs:
  - job_name: marea
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [marea]}
        selectors: [{role: pod, label: "app.kubernetes.io/part-of=marea"}]
    relabel_configs:
      # The containers of all services have this name. Pods that have ended are not scraped.
      - {source_labels: [__meta_kubernetes_pod_container_name], regex: service, action: keep}
      - {source_labels: [__meta_kubernetes_pod_container_port_name], regex: http, action: keep}
      - {source_labels: [__meta_kubernetes_pod_phase], regex: Succeeded|Failed, action: drop}
      - {source_labels: [__meta_kubernetes_namespace], target_label: namespace}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: pod}
      - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], target_label: service}
  # Metrics per queue, but only those that the rules need.
  - job_name: rabbitmq
    metrics_path: /metrics/detailed
    params: {family: [queue_coarse_metrics, queue_consumer_count]}
    # A node reports only the queues that it leads.
    static_configs:
      - targets: ["rabbitmq-0.rabbitmq-nodes:15692", "rabbitmq-1.rabbitmq-nodes:15692", "rabbitmq-2.rabbitmq-nodes:15692"]
  # One series `up` per ready pod of a store. Redis and MongoDB have no metrics, so Prometheus reads an empty page of its own.
  - job_name: ready-stores
    metrics_path: /federate
    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [marea]}
        selectors: [{role: pod, label: "app.kubernetes.io/name in (rabbitmq, redis, mongodb)"}]
    relabel_configs:
      - {source_labels: [__meta_kubernetes_pod_ready], regex: "true", action: keep}
      - {source_labels: [__meta_kubernetes_pod_name], target_label: instance}
      - {source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], target_label: store}
      - {target_label: __address__, replacement: "127.0.0.1:9090"}
