# prometheus-adapter in the namespace of the services. It serves the custom and external metrics of the whole cluster.
# If another adapter does this already (KEDA, or a cloud's), add `config.yaml` to that one instead.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [adapter.yaml, rights.yaml, services.yaml, api-services.yaml]
configMapGenerator:
  - name: prometheus-adapter
    namespace: marea
    files: [config.yaml]
