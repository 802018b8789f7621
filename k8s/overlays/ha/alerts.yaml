groups:
  - name: marea-stores
    rules:
      # The services do not notice one missing member. DependencyIsDown reports a store without any.
      - alert: StoreLacksMembers
        expr: |
          count by (store) (up{job="ready-stores", store!="redis"}) < 3
            or count by (store) (up{job="ready-stores", store="redis"}) < 6
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.store }} has lacked a member for 5 minutes, so another failure may stop it (ready: {{ $value }})"
          runbook: docs/runbooks/pods-unavailable.md
