# Sends every alert to one webhook. Compose uses this file, too.
route:
  receiver: webhook
  group_by: [alertname, service]
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 4h
  routes:
    - {matchers: ['severity = "critical"'], repeat_interval: 1h}
    - {matchers: ['severity = "info"'], repeat_interval: 24h}
receivers:
  - name: webhook
    # Alertmanager reads the file for each request, so a new URL needs no restart.
    webhook_configs: [{url_file: /run/webhook/url, send_resolved: true}]
