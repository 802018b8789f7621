# Permissions for the kinds that Marea accepts (`libs/tasks/schema/src/kinds.rs`), and for explanations of their state.
# cluster-applier writes as an account with this role, so a task has no further permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-runner
rules:
  - apiGroups: [""]
    resources: [serviceaccounts, secrets, configmaps, persistentvolumeclaims, services, pods]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles, rolebindings]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies, ingresses]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [apps]
    resources: [deployments, statefulsets, replicasets]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [get, list, watch, create, update, patch, delete]
  # Finds workloads that KEDA scales. Marea does not set their number of replicas.
  - apiGroups: [keda.sh]
    resources: [scaledobjects]
    verbs: [get, list]
  # Refuses a computation at once that can never get its CPU or memory.
  - apiGroups: [""]
    resources: [resourcequotas, limitranges]
    verbs: [list]
  # Says why a run waits for its share.
  - apiGroups: [kueue.x-k8s.io]
    resources: [workloads]
    verbs: [list]
  # Finds the queue for the coordinators of runs.
  - apiGroups: [kueue.x-k8s.io]
    resources: [localqueues]
    verbs: [get]
  # Explanations and logs.
  - apiGroups: [""]
    resources: [pods/log, events]
    verbs: [get, list]
  # Leads from the pod of an operator to its task. `marea tenant set --allow daemonSet` grants more.
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [get]
---
# Permissions of cluster-applier itself: it watches the objects of tasks for their health, edits and deletions, reads
# the namespace's labels and annotations, and impersonates the tenant's account. It cannot impersonate other accounts.
# RBAC cannot limit a list of Secrets to their metadata, so bind this role in the namespaces of tenants only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-applier
rules:
  - apiGroups: [""]
    resources: [serviceaccounts, secrets, configmaps, persistentvolumeclaims, services, pods]
    verbs: [list, watch]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [roles, rolebindings]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies, ingresses]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [deployments, statefulsets, daemonsets, replicasets]
    verbs: [list, watch]
  - apiGroups: [batch]
    resources: [jobs, cronjobs]
    verbs: [list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  # A RoleBinding limits this to its own namespace.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [marea-runner]
    verbs: [impersonate]
---
# Permissions of the autoscaler in each namespace whose workloads it scales. It changes no pod template. Secrets are not
# included, because Marea's own namespace is one of these. There, a rule that needs a Secret also needs a Role for it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-autoscaler
rules:
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [get]
  - apiGroups: [apps]
    resources: [deployments/scale, statefulsets/scale]
    verbs: [get, update]
  # Writes annotations: the name of the rule, and a mark that makes outdated writes fail.
  - apiGroups: [apps]
    resources: [deployments/status, statefulsets/status]
    verbs: [patch]
  # Chooses the pods that go first. `pods.yaml` permits changes of annotations only.
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, patch]
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [list]
  # Finds other autoscalers of the same workloads, and the rules of tenants.
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list]
  - apiGroups: [keda.sh]
    resources: [scaledobjects]
    verbs: [list]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [list]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
# Lets the autoscaler read the logins of tasks, with which it counts the messages in their queues. RBAC cannot limit
# this to their Secrets (`marea-ID-services`), because it knows no patterns for names. So the autoscaler can read every
# Secret of the namespace whose name it knows, but cannot list them. It reads only those that scaling rules of the
# namespace name. Bind this role in the namespaces of tenants only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-autoscaler-secrets
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
---
# Permission of the autoscaler's replicas to elect one of them, in their own namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-autoscaler-election
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [marea-autoscaler]
    verbs: [get, update]
  # A permission to create cannot be limited to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
# Permissions of the version board in each namespace that it watches. Pods give the reasons of failed deployments.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: marea-versions
rules:
  - apiGroups: [apps]
    resources: [deployments, statefulsets, daemonsets]
    verbs: [list, watch]
  - apiGroups: [argoproj.io]
    resources: [rollouts]
    verbs: [list, watch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
