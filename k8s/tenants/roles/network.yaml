# Network policies only add permissions, so a policy with `egress: [{}]` would open the way to other tenants, to Marea
# and to the metadata server of the cloud (`../base/network.yaml`). This policy limits the egress that policies in a
# tenant's namespace may add: to pods of the namespace, to public addresses, and to DNS (port 53). The policies of
# `../base` cannot be changed. Ingress is not limited. The limits apply to all accounts of the cluster, because a role
# in one namespace can be bound to accounts of another. They apply neither to the controllers of Kubernetes nor to
# people and Argo CD, which do not log in with ServiceAccounts of this cluster.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: marea-tenant-network
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [networking.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE, DELETE]
        resources: [networkpolicies]
  matchConditions:
    - name: by-an-account-of-the-cluster
      expression: "'system:serviceaccounts' in request.userInfo.groups && !('system:serviceaccounts:kube-system' in request.userInfo.groups)"
  variables:
    - name: egress
      expression: "object == null || !has(object.spec.egress) ? [] : object.spec.egress"
    # Ranges that the default policy excludes from the Internet.
    - name: closed
      expression: "['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', '169.254.0.0/16']"
  # The function `cidr` is available to new policies since Kubernetes 1.31.
  validations:
    - expression: "!(request.name in ['tenant-default', 'tenant-rabbitmq', 'tenant-redis', 'tenant-storage', 'tenant-private'])"
      message: "tenant-default, -rabbitmq, -redis, -storage and -private are the namespace's own policies: give yours another name"
    - expression: >-
        variables.egress.all(rule,
          (has(rule.ports) && rule.ports.size() > 0 && rule.ports.all(p, has(p.port) && p.port == 53 && !has(p.endPort))) ||
          (has(rule.to) && rule.to.size() > 0 && rule.to.all(peer,
            !has(peer.namespaceSelector) &&
            (!has(peer.ipBlock) || (cidr(peer.ipBlock.cidr).ip().family() == 4 && variables.closed.all(range,
              (has(peer.ipBlock.except) && range in peer.ipBlock.except) ||
              (!cidr(range).containsCIDR(peer.ipBlock.cidr) && !cidr(peer.ipBlock.cidr).containsCIDR(range))))))))
      message: >-
        spec.egress may name podSelector alone, public IPv4 ranges (a wider one with except: 10.0.0.0/8, 172.16.0.0/12,
        192.168.0.0/16, 100.64.0.0/10, 169.254.0.0/16), and anything for port 53; a rule without `to` opens everything
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: marea-tenant-network
spec:
  policyName: marea-tenant-network
  validationActions: [Deny]
  matchResources:
    namespaceSelector: {matchLabels: {marea.dev/tenant-namespace: "true"}}
