# The rules for a Prometheus from kube-prometheus-stack. `render` generates `rules.yaml` from `../rules`; CI runs it with
# `--check`.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [podmonitors.yaml, rules.yaml, system-page.yaml]
patches:
  # Optional, because PRE and PRO may run a version that does not know the setting.
  - patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: OPTIONAL_MAREA_PROMETHEUS_URL, value: "http://kube-prometheus-stack-prometheus.monitoring.svc:9090"}
    target: {kind: Deployment, name: autoscaler}
