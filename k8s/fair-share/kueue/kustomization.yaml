# Changes Kueue's release manifest: turns fair sharing on, and limits Kueue to the namespaces of tenants.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
# k8s/install changes only a Kueue with this label.
labels: [{pairs: {marea.dev/part: kueue}}]
configMapGenerator:
  # With a hash in its name, unlike the original, so that a change restarts Kueue.
  - {name: marea-kueue, namespace: kueue-system, files: [controller_manager_config.yaml=config.yaml]}
patches:
  - patch: |-
      $patch: delete
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: kueue-manager-config, namespace: kueue-system}
  # No pod of a tenant starts while Kueue is not ready, so a slow answer must not count as a failure.
  - patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: kueue-controller-manager, namespace: kueue-system}
      spec:
        template:
          spec:
            containers:
              - {name: manager, readinessProbe: {timeoutSeconds: 5}, livenessProbe: {timeoutSeconds: 5}}
            volumes:
              - {name: manager-config, configMap: {name: marea-kueue}}
  # The port in config.yaml.
  - target: {kind: Deployment}
    patch: |-
      - {op: test, path: /spec/template/spec/containers/0/ports/2/name, value: webhook-server}
      - {op: replace, path: /spec/template/spec/containers/0/ports/2/containerPort, value: 10250}
  - target: {kind: Service, name: kueue-webhook-service}
    patch: |-
      - {op: replace, path: /spec/ports/0/targetPort, value: 10250}
  # Marea does not use the visibility API, and no namespace could be deleted while the control plane cannot reach it.
  - target: {kind: APIService}
    patch: |-
      $patch: delete
      apiVersion: apiregistration.k8s.io/v1
      kind: APIService
      metadata: {name: any}
  - target: {kind: MutatingWebhookConfiguration}
    patch: |-
      - {op: add, path: /webhooks/0/namespaceSelector, value: {matchLabels: {marea.dev/tenant-namespace: "true"}}}
# All webhooks get that selector. Otherwise an outage of Kueue would stop new pods in every namespace.
replacements:
  - source: {kind: MutatingWebhookConfiguration, fieldPath: webhooks.0.namespaceSelector}
    targets:
      - select: {group: admissionregistration.k8s.io}
        fieldPaths: [webhooks.*.namespaceSelector]
        options: {create: true}
