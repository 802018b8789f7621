# The servers that an operator already has, in the namespace `marea`. Apply them with `--selector marea.dev/part=store`.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../../../k8s/overlays/single]
secretGenerator:
  - {name: task-servers, namespace: marea, literals: [password=only-for-tests]}
patches:
  - target: {kind: ConfigMap|Secret, name: rabbitmq|rabbitmq-definitions|stores|task-servers}
    patch: "{kind: any, metadata: {name: any, labels: {marea.dev/part: store}}}"
