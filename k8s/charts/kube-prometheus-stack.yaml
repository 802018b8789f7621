# Prometheus, Alertmanager, Grafana, node-exporter and kube-state-metrics, for the clusters of all environments.
namespaceOverride: monitoring
# The control plane of a managed cluster cannot be scraped, and GKE's nodes run no kube-proxy (Dataplane V2). Alerts on
# these parts would always fire.
kubeControllerManager: {enabled: false}
kubeScheduler: {enabled: false}
kubeEtcd: {enabled: false}
kubeProxy: {enabled: false}
# GKE uses kube-dns.
coreDns: {enabled: false}
kubeDns: {enabled: true}
defaultRules:
  rules: {etcd: false, kubeControllerManager: false, kubeSchedulerAlerting: false, kubeSchedulerRecording: false, kubeProxy: false}
grafana:
  # Grafana is public, and the chart's default password is well known. Without this Secret, Grafana does not start.
  admin: {existingSecret: marea-grafana-admin, userKey: user, passwordKey: password}
  # Reads standings from Marea's HTTP interface. The Secret `marea-grafana` contains its address and a token with the
  # scope `read` (keys MAREA_URL, MAREA_TOKEN).
  plugins: [yesoreyeram-infinity-datasource 3.11.1]
  envFromSecret: marea-grafana
  additionalDataSources:
    - name: Marea
      uid: marea
      type: yesoreyeram-infinity-datasource
      url: $MAREA_URL
      jsonData: {auth_method: bearerToken, allowedHosts: [$MAREA_URL]}
      secureJsonData: {bearerToken: $MAREA_TOKEN}
  grafana.ini:
    server: {root_url: "https://grafana.marea.example.org"}
    # Other sites can embed panels (`/d-solo/marea-standings/…?panelId=1`) for users who are logged in to Grafana. To
    # publish a dashboard without a login, use "Share externally" in Grafana.
    security: {allow_embedding: true, cookie_samesite: none, cookie_secure: true}
    public_dashboards: {enabled: true}
  sidecar:
    # Loads dashboards from ConfigMaps with this label in any namespace.
    dashboards: {enabled: true, label: grafana_dashboard, searchNamespace: ALL}
prometheus:
  prometheusSpec:
    # Address for links in alerts. Prometheus has no public route, so this is the address of `kubectl port-forward`.
    externalUrl: http://localhost:9090
    scrapeInterval: 15s
    retention: 15d
    # Also selects objects without the label of the chart's release, such as Marea's.
    podMonitorSelectorNilUsesHelmValues: false
    serviceMonitorSelectorNilUsesHelmValues: false
    ruleSelectorNilUsesHelmValues: false
    resources:
      requests: {cpu: 500m, memory: 2Gi}
      limits: {memory: 4Gi}
    storageSpec:
      volumeClaimTemplate:
        spec:
          accessModes: [ReadWriteOnce]
          resources: {requests: {storage: 50Gi}}
# Sends alerts by mail and chat, with links to the graph and the runbook. Create the Secret `marea-alertmanager`
# separately, with the keys `smtp-password` and `chat-url`. k8s/check-alerts tests this configuration.
alertmanager:
  alertmanagerSpec:
    externalUrl: http://localhost:9093
    secrets: [marea-alertmanager]
  config:
    global:
      smtp_smarthost: smtp.example.org:587
      smtp_from: marea@example.org
      smtp_auth_username: marea@example.org
      smtp_auth_password_file: /etc/alertmanager/secrets/marea-alertmanager/smtp-password
      # The format of Slack, which Mattermost and Rocket.Chat also accept.
      slack_api_url_file: /etc/alertmanager/secrets/marea-alertmanager/chat-url
    templates: [/etc/alertmanager/config/*.tmpl]
    route:
      receiver: chat
      group_by: [alertname, cluster, service]
      group_wait: 30s
      group_interval: 5m
      repeat_interval: 4h
      routes:
        # Watchdog always fires, and InfoInhibitor only serves inhibition rules.
        - {matchers: ['alertname =~ "Watchdog|InfoInhibitor"'], receiver: nobody}
        - {matchers: ['severity = "critical"'], receiver: mail-and-chat, repeat_interval: 1h}
        - {matchers: ['severity = "info"'], receiver: chat, repeat_interval: 24h}
    inhibit_rules:
      # If a service has a critical alert, its other alerts are not sent. The services are listed, because Alertmanager
      # treats a missing label as equal: one critical alert without a service would suppress all others without one.
      - source_matchers: ['severity = "critical"', &services 'service =~ "entrypoint|yaml-manager|cluster-applier|status-worker|ingest|tally|console|autoscaler|versions"']
        target_matchers: ['severity =~ "warning|info"', *services]
        equal: [cluster, service]
    receivers:
      - name: nobody
      - name: chat
        slack_configs: &chat
          - channel: "#marea"
            send_resolved: true
            title: '{{ template "marea.title" . }}'
            text: '{{ template "marea.text" . }}'
      - name: mail-and-chat
        slack_configs: *chat
        email_configs:
          - to: operators@example.org
            send_resolved: true
            headers: {Subject: '{{ template "marea.title" . }}'}
            html: '{{ template "marea.html" . }}'
  # Prometheus links to the table of a query (tab 1), so `marea.graph` chooses the graph. A message can list firing and
  # resolved alerts together.
  templateFiles:
    marea.tmpl: |-
      {{ define "marea.title" }}{{ .Status | toUpper }} {{ with .CommonLabels.environment }}{{ . }} {{ end }}{{ with .CommonLabels.cluster }}{{ . }} {{ end }}{{ .CommonLabels.alertname }} ({{ len (or .Alerts.Firing .Alerts) }}){{ end }}
      {{ define "marea.summary" }}{{ if eq .Status "resolved" }}resolved: {{ end }}{{ .Annotations.summary }}{{ end }}
      {{ define "marea.graph" }}{{ .GeneratorURL | reReplaceAll "g0.tab=1$" "g0.tab=0" }}{{ end }}
      {{ define "marea.runbook" }}{{ with .Annotations.runbook }}https://github.com/marea/marea/blob/main/{{ . }}{{ else }}{{ .Annotations.runbook_url }}{{ end }}{{ end }}
      {{ define "marea.text" }}{{ range .Alerts }}{{ template "marea.summary" . }}
      <{{ template "marea.graph" . }}|graph> · <{{ template "marea.runbook" . }}|runbook> · <https://grafana.marea.example.org/d/marea-pipeline|board>
      {{ end }}{{ end }}
      {{ define "marea.html" }}{{ range .Alerts }}<p><b>{{ .Labels.severity }}</b>: {{ template "marea.summary" . }}<br>
      since {{ .StartsAt.UTC.Format "2006-01-02 15:04:05" }} UTC<br>
      <a href="{{ template "marea.graph" . }}">graph</a> · <a href="{{ template "marea.runbook" . }}">runbook</a></p>
      {{ end }}{{ end }}
