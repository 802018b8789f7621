rule_files: [../../overlays/ha/alerts.yaml]
evaluation_interval: 1m
tests:
  - name: a member that stays away fires, one that restarts does not
    interval: 1m
    input_series:
      - {series: 'up{job="ready-stores", store="rabbitmq", instance="rabbitmq-0"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="rabbitmq", instance="rabbitmq-1"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="rabbitmq", instance="rabbitmq-2"}', values: '1x5 stale _ 1x7'}
      - {series: 'up{job="ready-stores", store="mongodb", instance="mongodb-0"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="mongodb", instance="mongodb-1"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="mongodb", instance="mongodb-2"}', values: '1x5 stale'}
      - {series: 'up{job="ready-stores", store="redis", instance="redis-0"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="redis", instance="redis-1"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="redis", instance="redis-2"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="redis", instance="redis-3"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="redis", instance="redis-4"}', values: '1x15'}
      - {series: 'up{job="ready-stores", store="redis", instance="redis-5"}', values: '1x5 stale'}
    alert_rule_test:
      - {alertname: StoreLacksMembers, eval_time: 10m, exp_alerts: []}
      - alertname: StoreLacksMembers
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, store: mongodb}
            exp_annotations:
              summary: "mongodb has lacked a member for 5 minutes, so another failure may stop it (ready: 2)"
              runbook: docs/runbooks/pods-unavailable.md
          - exp_labels: {severity: warning, store: redis}
            exp_annotations:
              summary: "redis has lacked a member for 5 minutes, so another failure may stop it (ready: 5)"
              runbook: docs/runbooks/pods-unavailable.md
