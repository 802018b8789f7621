# Additions for GKE.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [metadata.yaml]
configMapGenerator:
  - {name: entrypoint, namespace: marea, literals: [MAREA_SPOT_WORKERS=true]}
patches:
  # Prefers steady nodes. A spot node may end within 15 s and ignores disruption budgets. No acknowledged data is lost
  # then, but long requests are interrupted.
  - patch: |-
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: any}
      spec:
        template:
          spec:
            tolerations: [{key: marea.dev/spot, operator: Exists, effect: NoSchedule}]
            affinity:
              nodeAffinity:
                preferredDuringSchedulingIgnoredDuringExecution:
                  - {weight: 50, preference: {matchExpressions: [{key: marea.dev/pool, operator: In, values: [steady]}]}}
    target: {kind: Deployment, labelSelector: app.kubernetes.io/part-of=marea}
