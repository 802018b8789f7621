rule_files: [../rules/marea.yaml]
evaluation_interval: 1m
tests:
  - name: a service without pods or without answers fires, one with a replica that answers does not
    interval: 1m
    input_series:
      - {series: 'up{job="marea", service="tally", pod="a"}', values: '1x5 stale'}
      - {series: 'up{job="marea", service="ingest", pod="b"}', values: '1x5 0x10'}
      - {series: 'up{job="marea", service="entrypoint", pod="c"}', values: '1x5 0x10'}
      - {series: 'up{job="marea", service="entrypoint", pod="d"}', values: '1x15'}
      - {series: 'up{job="marea", service="yaml-manager"}', values: '1x15'}
      - {series: 'up{job="marea", service="cluster-applier"}', values: '1x15'}
      - {series: 'up{job="marea", service="status-worker"}', values: '1x15'}
      - {series: 'up{job="marea", service="console"}', values: '1x15'}
      - {series: 'up{job="marea", service="autoscaler"}', values: '1x15'}
      - {series: 'up{job="marea", service="versions"}', values: '1x15'}
    alert_rule_test:
      - {alertname: ServiceIsDown, eval_time: 7m, exp_alerts: []}
      - alertname: ServiceIsDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: critical, service: tally}
            exp_annotations:
              summary: "No replica of tally has answered for 2 minutes"
              runbook: docs/runbooks/pods-unavailable.md
          - exp_labels: {severity: critical, service: ingest}
            exp_annotations:
              summary: "No replica of ingest has answered for 2 minutes"
              runbook: docs/runbooks/pods-unavailable.md
  - name: a store that no service reaches fires, one that some reach does not
    interval: 1m
    input_series:
      - {series: 'marea_dependency_up{job="marea", pod="a", dependency="records"}', values: '0x10'}
      - {series: 'marea_dependency_up{job="marea", pod="b", dependency="records"}', values: '0x10'}
      - {series: 'marea_dependency_up{job="marea", pod="a", dependency="bus"}', values: '0x10'}
      - {series: 'marea_dependency_up{job="marea", pod="b", dependency="bus"}', values: '1x10'}
    alert_rule_test:
      - alertname: DependencyIsDown
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, dependency: records}
            exp_annotations:
              summary: "No service has reached its dependency records for 2 minutes"
              runbook: docs/runbooks/pods-unavailable.md
