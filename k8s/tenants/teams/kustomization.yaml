# Appends the namespaces of the teams from k8s/team to those that the overlay names for cluster-applier, the autoscaler
# and the version board (there, to the last environment). The overlay must set all three lists, and must not name a team.
# k8s/team writes the ConfigMap `marea-teams`. No manifest contains it, so Argo CD and k8s/install do not revert it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator:
  # Kubernetes would leave the reference to a missing variable as it is.
  - {name: marea-no-teams, namespace: marea, literals: [TEAMS_AFTER_COMMAS=, TEAMS_AFTER_PLUSES=]}
patches:
  - target: {kind: Deployment, name: cluster-applier|autoscaler|versions}
    patch: |-
      - {op: add, path: /spec/template/spec/containers/0/envFrom/-, value: {configMapRef: {name: marea-no-teams}}}
      - {op: add, path: /spec/template/spec/containers/0/envFrom/-, value: {configMapRef: {name: marea-teams, optional: true}}}
  - target: {kind: Deployment, name: cluster-applier}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: MAREA_WATCH_NAMESPACES, value: $(MAREA_WATCH_NAMESPACES)$(TEAMS_AFTER_COMMAS)}
  - target: {kind: Deployment, name: autoscaler}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: MAREA_SCALING_NAMESPACES, value: $(MAREA_SCALING_NAMESPACES)$(TEAMS_AFTER_COMMAS)}
  - target: {kind: Deployment, name: versions}
    patch: |-
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: MAREA_ENVIRONMENT_NAMESPACES, value: $(MAREA_ENVIRONMENT_NAMESPACES)$(TEAMS_AFTER_PLUSES)}
