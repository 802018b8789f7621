rule_files: [../rules/scaling.yaml, ../rules/marea.yaml]
evaluation_interval: 1m
tests:
  - name: old events fire
    interval: 1m
    input_series:
      - series: 'messaging_event_age_seconds_bucket{job="marea", pod="a", queue="marea.yaml-manager", le="60"}'
        values: '0+80x30'
      - series: 'messaging_event_age_seconds_count{job="marea", pod="a", queue="marea.yaml-manager"}'
        values: '0+100x30'
      # Prometheus 3 writes the limit as 60.0.
      - series: 'messaging_event_age_seconds_bucket{job="marea", pod="b", queue="marea.cluster-applier", le="60.0"}'
        values: '0+100x30'
      - series: 'messaging_event_age_seconds_count{job="marea", pod="b", queue="marea.cluster-applier"}'
        values: '0+100x30'
    alert_rule_test:
      - alertname: EventsAreOld
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, queue: marea.yaml-manager}
            exp_annotations:
              summary: "20% of the events in marea.yaml-manager are older than a minute when they are handled"
              runbook: docs/runbooks/queue-age.md
  - name: a queue that nobody handles fires, a busy one does not
    interval: 1m
    input_series:
      - series: 'rabbitmq_detailed_queue_messages{queue="marea.status-worker"}'
        values: '40x30'
      - series: 'rabbitmq_detailed_queue_messages{queue="marea.yaml-manager"}'
        values: '40x30'
      - series: 'messaging_deliveries_total{job="marea", service="yaml-manager", queue="marea.yaml-manager", outcome="handled"}'
        values: '0+10x30'
      - series: 'rabbitmq_detailed_queue_consumers{queue="marea.status-worker"}'
        values: '0x30'
      - series: 'rabbitmq_detailed_queue_consumers{queue="marea.yaml-manager"}'
        values: '2x30'
    alert_rule_test:
      - alertname: QueueStands
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, service: status-worker}
            exp_annotations:
              summary: "status-worker has not handled any message for 5 minutes (waiting: 40)"
              runbook: docs/runbooks/queue-age.md
      - alertname: NoConsumer
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, queue: marea.status-worker}
            exp_annotations:
              summary: "marea.status-worker has had no consumer for 2 minutes"
              runbook: docs/runbooks/no-consumer.md
      - alertname: ScalingIsBlind
        eval_time: 20m
        exp_alerts: []
      - alertname: DeadLetters
        eval_time: 20m
        exp_alerts: []
  - name: retries and markers are no progress, and a full store and lost ballots fire
    interval: 1m
    input_series:
      - series: 'rabbitmq_detailed_queue_messages{queue="marea.ballots.votes.0"}'
        values: '0x30'
      - series: 'messaging_deliveries_total{job="marea", service="tally", queue="marea.ballots.votes", outcome="retried"}'
        values: '0+10x30'
      - series: 'messaging_deliveries_total{job="marea", service="tally", queue="marea.ballots.votes", outcome="handled"}'
        values: '0+10x30'
      - series: 'tally_finished_ballots_total{job="marea", service="tally", outcome="counted"}'
        values: '5x10 6+1x20'
      - series: 'marea_dependency_refuses_writes{job="marea", service="tally", dependency="tallies"}'
        values: '1x10 0x20'
      - series: 'tally_lost_ballots{job="marea", pod="a", contest="bands"}'
        values: '20x10 0x20'
    alert_rule_test:
      - alertname: QueueStands
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, service: tally}
            exp_annotations:
              summary: "tally has not handled any message for 5 minutes (waiting: 0)"
              runbook: docs/runbooks/queue-age.md
      - alertname: StoreRefusesWrites
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, dependency: tallies}
            exp_annotations:
              summary: "The store for tallies answers, but has refused writes for a minute"
              runbook: docs/runbooks/store-refuses-writes.md
      - alertname: BallotsAreLost
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, contest: bands}
            exp_annotations:
              summary: "bands has lost accepted ballots, so its standings cannot become final (lost: 20)"
              runbook: docs/runbooks/ballots-lost.md
      - {alertname: QueueStands, eval_time: 13m, exp_alerts: []}
      - {alertname: StoreRefusesWrites, eval_time: 13m, exp_alerts: []}
      - {alertname: BallotsAreLost, eval_time: 13m, exp_alerts: []}
  - name: dead letters fire, and so do missing queue metrics
    interval: 1m
    input_series:
      - series: 'rabbitmq_detailed_queue_messages{queue="marea.dead-letter", instance="1"}'
        values: '0x3 2x20'
    alert_rule_test:
      - alertname: DeadLetters
        eval_time: 2m
        exp_alerts: []
      - alertname: DeadLetters
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, queue: marea.dead-letter}
            exp_annotations:
              summary: "Messages that could not be handled are waiting for your decision: 2"
              runbook: docs/runbooks/dead-letters.md
      - alertname: ScalingIsBlind
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "Prometheus has seen no queue for 5 minutes, so autoscalers keep their current number of replicas"
              runbook: docs/runbooks/scaling-is-blind.md
  - name: an unsettled audit fires when the queues are empty, unless another replica saw it settled
    interval: 1m
    input_series:
      - series: 'tally_settled{job="marea", pod="a", contest="bands"}'
        values: '0x40'
      - series: 'tally_settled{job="marea", pod="a", contest="olympics"}'
        values: '0x40'
      - series: 'tally_settled{job="marea", pod="b", contest="olympics"}'
        values: '1x40'
      - series: 'rabbitmq_detailed_queue_messages{queue="marea.ballots.votes.0"}'
        values: '9x10 0x30'
      - series: 'ingest_overdue_batches{job="marea", pod="i"}'
        values: '0x20 3x20'
    alert_rule_test:
      - alertname: AuditDoesNotSettle
        eval_time: 20m
        exp_alerts: []
      - alertname: AuditDoesNotSettle
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: critical, contest: bands}
            exp_annotations:
              summary: "The audit of bands has not settled for 15 minutes although the queues are empty"
              runbook: docs/runbooks/audit-does-not-settle.md
      - alertname: ConfirmsAreOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "RabbitMQ has not confirmed ballots in time for a minute, so new ballots are refused (overdue batches: 3)"
              runbook: docs/runbooks/confirms-are-overdue.md
  - name: server errors use the error budget, failed probes do not
    interval: 1m
    input_series:
      - series: 'http_requests_total{job="marea", service="entrypoint", path="/yaml", status="202"}'
        values: '0+95x90'
      - series: 'http_requests_total{job="marea", service="entrypoint", path="/yaml", status="503"}'
        values: '0+5x90'
      - series: 'http_requests_total{job="marea", service="tally", path="/contests", status="200"}'
        values: '0+100x90'
      - series: 'http_requests_total{job="marea", service="tally", path="/readyz", status="503"}'
        values: '0+100x90'
    alert_rule_test:
      - alertname: ErrorBudgetBurnsFast
        eval_time: 1h20m
        exp_alerts:
          - exp_labels: {severity: critical, service: entrypoint}
            exp_annotations:
              summary: "entrypoint answers 5% of its requests with a server error"
              runbook: docs/runbooks/error-budget-burns.md
