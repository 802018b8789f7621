# Alertmanager for the Prometheus of `../../overlays/single`. It sends all alerts to the webhook in the key `url` of the
# Secret `marea-alerts`. `k8s/install --alerts` and the Helm chart add it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [alertmanager.yaml]
configMapGenerator:
  - name: alertmanager
    namespace: marea
    files: [alertmanager.yml=config.yaml]
    options: {labels: {app.kubernetes.io/name: alertmanager, app.kubernetes.io/part-of: marea}}
  # Prometheus sends alerts only if it finds this file.
  - name: prometheus-rules
    namespace: marea
    behavior: merge
    literals: ['alertmanagers.json=[{"targets": ["alertmanager:9093"]}]']
