# Turns the MongoDB of the overlay `single` into a replica set of three members.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources: [replica-set.yaml]
patches:
  - path: members.patch.yaml
  # Names of the members, which must find each other before they are ready.
  - patch: |-
      - {op: add, path: /spec/clusterIP, value: None}
      - {op: add, path: /spec/publishNotReadyAddresses, value: true}
    target: {kind: Service, name: mongodb}
configMapGenerator:
  - {name: mongodb, namespace: marea, files: [start.sh, join.js]}
