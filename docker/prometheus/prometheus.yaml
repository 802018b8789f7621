global:
  scrape_interval: 5s
  evaluation_interval: 5s

# The page /system reads the results of scaling.yaml. The other files have the alerts.
rule_files: [/etc/marea-rules/scaling.yaml, /etc/marea-rules/marea.yaml, /etc/marea-rules/logs.yaml]

# Finds nothing without ALERTS_URL. No other DNS server knows this name, so alerts never go to a stranger.
alerting:
  alertmanagers:
    - dns_sd_configs:
        - {names: [alertmanager.marea.invalid.], type: A, port: 9093, refresh_interval: 5s}

scrape_configs:
  # Finds every replica of a service: Docker's DNS server returns one address per replica.
  - job_name: marea
    relabel_configs:
      - source_labels: [__meta_dns_name]
        target_label: service
    dns_sd_configs:
      - {names: [entrypoint], type: A, port: 8080, refresh_interval: 5s}
      - {names: [status-worker], type: A, port: 8081, refresh_interval: 5s}
      - {names: [yaml-manager], type: A, port: 8082, refresh_interval: 5s}
      - {names: [cluster-applier], type: A, port: 8083, refresh_interval: 5s}
      - {names: [ingest], type: A, port: 8084, refresh_interval: 5s}
      - {names: [tally], type: A, port: 8085, refresh_interval: 5s}
      - {names: [console], type: A, port: 8086, refresh_interval: 5s}
      - {names: [versions], type: A, port: 8087, refresh_interval: 5s}
      - {names: [autoscaler], type: A, port: 8088, refresh_interval: 5s}

  - job_name: rabbitmq
    dns_sd_configs:
      - {names: [rabbitmq, rabbitmq-2, rabbitmq-3], type: A, port: 15692, refresh_interval: 5s}

  - job_name: prometheus
    static_configs:
      - targets: [localhost:9090]
