# DEV. Run this once in the management cluster. It creates the projects and the root application, which installs the
# other applications in waves and then updates itself:
#   kubectl apply --server-side --selector marea.dev/first=true -k k8s/argocd/dev
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base, root.yaml]
patches:
  - patch: '- {op: replace, path: /spec/source/path, value: k8s/overlays/dev}'
    target: {kind: Application, name: services}
  - patch: '- {op: replace, path: /spec/source/path, value: k8s/resources/dev}'
    target: {kind: Application, name: stores}
  # The environment in the titles of alerts.
  - patch: '- {op: replace, path: /spec/sources/0/helm/parameters/1/value, value: dev}'
    target: {kind: Application, name: prometheus-.*}
  # The capacity that the tenants share (`../../fair-share/capacity.yaml`).
  - target: {kind: Application, name: deployments}
    patch: |-
      - op: add
        path: /spec/source/kustomize
        value:
          patches:
            - target: {kind: Cohort}
              patch: |-
                - op: replace
                  path: /spec/resourceGroups/0/flavors/0/resources
                  value:
                    - {name: cpu, nominalQuota: "51"}
                    - {name: memory, nominalQuota: 204Gi}
                    - {name: ephemeral-storage, nominalQuota: 125Gi}
                    - {name: nvidia.com/gpu, nominalQuota: "1"}
                    - {name: pods, nominalQuota: "500"}
