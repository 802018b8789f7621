apiVersion: config.kueue.x-k8s.io/v1beta2
kind: Configuration
fairSharing:
  preemptionStrategies: [LessThanOrEqualToFinalShare, LessThanInitialShare]
# The pods of Deployments and StatefulSets are admitted one by one, so these kinds need no integration.
integrations:
  frameworks: [batch/job, pod]
managedJobsNamespaceSelector:
  matchLabels: {marea.dev/tenant-namespace: "true"}
# Firewalls of private GKE clusters allow the control plane only this port and 443.
webhook: {port: 10250}
# The rest is as in Kueue's release.
health: {healthProbeBindAddress: ":8081"}
metrics: {bindAddress: ":8443"}
leaderElection: {leaderElect: true, resourceName: c1f6bfd2.kueue.x-k8s.io}
controller:
  groupKindConcurrency:
    Job.batch: 5
    Pod: 5
    Workload.kueue.x-k8s.io: 5
    LocalQueue.kueue.x-k8s.io: 1
    Cohort.kueue.x-k8s.io: 1
    ClusterQueue.kueue.x-k8s.io: 1
    ResourceFlavor.kueue.x-k8s.io: 1
clientConnection: {qps: 50, burst: 100}
