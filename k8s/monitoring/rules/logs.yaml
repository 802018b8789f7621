# Alerts on logs. Each process counts its own warnings, errors and panics (`libs/suite/bootstrap/src/telemetry.rs`), so these
# alerts need neither Fluent Bit nor Elasticsearch.
groups:
  - name: marea-logs
    rules:
      # An error is logged once, where it is handled. A few may be caused by clients or the network.
      - alert: ErrorsAreLogged
        expr: sum by (service) (increase(log_lines_total{job="marea", level="ERROR"}[10m])) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }} logged {{ printf \"%.0f\" $value }} errors within 10 minutes"
          runbook: docs/runbooks/errors-are-logged.md
      # A panic is a bug. Its message is delivered again or becomes a dead letter, so nothing is lost.
      - alert: HandlerPanicked
        expr: sum by (service) (increase(panics_total{job="marea"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A handler of {{ $labels.service }} panicked"
          runbook: docs/runbooks/errors-are-logged.md
      # Ten times as many warnings as in the 50 minutes before, and more than a few. With a rate r now and b before, the
      # mean of the hour is (50 b + 10 r) / 60, so r > 10 b is the same as r > 4 times the mean.
      - alert: WarningsRise
        expr: |
          sum by (service) (rate(log_lines_total{job="marea", level="WARN"}[10m])) > 0.2
            and sum by (service) (rate(log_lines_total{job="marea", level="WARN"}[10m]))
              > 4 * sum by (service) (rate(log_lines_total{job="marea", level="WARN"}[1h]))
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "{{ $labels.service }} logs {{ printf \"%.1f\" $value }} warnings per second, ten times as many as before"
          runbook: docs/runbooks/errors-are-logged.md
