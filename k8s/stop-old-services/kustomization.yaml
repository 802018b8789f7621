# For Argo CD and the chart: ends the pods of older stored formats, for which the new pods wait.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [job.yaml]
patches:
  # An environment gets new manifests before new images, and those of format 7 refuse the plain variable.
  - target: {kind: Deployment, labelSelector: marea.dev/format}
    patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: service}
      spec:
        template:
          spec:
            containers:
              - name: service
                env:
                  - {name: MAREA_STORED_FORMAT, $patch: delete}
                  - name: OPTIONAL_MAREA_STORED_FORMAT
                    valueFrom: {fieldRef: {fieldPath: "metadata.labels['marea.dev/format']"}}
