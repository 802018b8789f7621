# Lets tenants reach the servers for tasks in DEV, PRE and PRO: load balancers of the resources clusters
# (`../../resources/internal`). `../../check` compares the addresses. k8s/team also uses this component.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - patch: |-
      - {op: add, path: /spec/egress/0/to/-, value: {ipBlock: {cidr: 10.6.31.227/32}}}
      - {op: add, path: /spec/egress/0/to/-, value: {ipBlock: {cidr: 10.22.31.227/32}}}
      - {op: add, path: /spec/egress/0/to/-, value: {ipBlock: {cidr: 10.38.31.227/32}}}
    target: {kind: NetworkPolicy, name: tenant-(rabbitmq|redis|storage)}
