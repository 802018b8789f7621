# The nine services, for all overlays. An overlay sets the tags of the images and the address of the blob storage
# (`marea-platform`). It adds the proxy `front`, which the web page also uses, and can add a Gateway. `../README.md`
# lists the Secrets.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: marea
resources:
  - namespace.yaml
  - network.yaml
  - entrypoint.yaml
  - yaml-manager.yaml
  - cluster-applier.yaml
  - status-worker.yaml
  - ingest.yaml
  - tally.yaml
  - console.yaml
  - autoscaler.yaml
  - versions.yaml
  - autoscalers.yaml
configurations: [images.config.yaml]
components: [service]
patches:
  - path: format.patch.yaml
    target: {kind: Deployment, labelSelector: marea.dev/part=service}
  - path: platform.patch.yaml
    target: {kind: Deployment, labelSelector: marea.dev/platform=true}
  # Comes before the service's own `envFrom`, which therefore takes precedence.
  - patch: |-
      - {op: add, path: /spec/template/spec/containers/0/envFrom/0, value: {configMapRef: {name: marea-platform}}}
    target: {kind: Deployment, labelSelector: marea.dev/platform=true}
  - path: autoscaler.patch.yaml
    target: {kind: HorizontalPodAutoscaler}
configMapGenerator:
  # Settings that every process accepts. A process does not start with an unknown variable.
  - name: marea-process
    literals:
      - MAREA_LOG=info
      - MAREA_LOG_FORMAT=json
      - MAREA_DRAIN_SECONDS=20
  # Settings of the services that use the broker and the stores.
  - name: marea-platform
    literals:
      - MAREA_BLOBS=s3://marea/records
  # Settings of one service.
  - name: console
    literals:
      - MAREA_SERVER=http://front:8080
  # Scaling rules. Without a hash in its name, a change needs no new pods: the autoscaler reads the rules again.
  - name: marea-scaling-rules
    files: [rules.yaml=scaling-rules.yaml]
    options: {disableNameSuffixHash: true}
