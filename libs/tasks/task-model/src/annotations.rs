//! Keys of annotations and labels under `marea.dev/` that manifests may have, or that several crates use.

/// `"false"` disables the worker's autoscaler.
pub const AUTOSCALE: &str = "marea.dev/autoscale";
/// Minimum replicas of the autoscaler; defaults to the worker's `replicas`.
pub const MIN_REPLICAS: &str = "marea.dev/min-replicas";
/// Maximum replicas of the autoscaler; defaults to five times the minimum.
pub const MAX_REPLICAS: &str = "marea.dev/max-replicas";
/// Average CPU use that the autoscaler aims for, in per cent of the requests; defaults to 70.
pub const CPU_PERCENT: &str = "marea.dev/cpu-percent";
/// `worker` marks a Deployment or StatefulSet as the worker, and `check` a Job that tests new pods. A label or an
/// annotation.
pub const ROLE: &str = "marea.dev/role";
/// `started`: a `kind: Job` or an object of an extra kind counts as done once it has started. `complete`: a Pod or an
/// object of an extra kind counts as done once it is complete.
pub const WAIT: &str = "marea.dev/wait";
/// `"true"`: a running `kind: Job` may be replaced when its manifest changes.
pub const REPLACE: &str = "marea.dev/replace";
/// `each-revision`: a `kind: Job` runs again whenever files are applied.
pub const RUN: &str = "marea.dev/run";
/// `never`: a ConfigMap or Secret keeps the values with which it was created.
pub const UPDATE: &str = "marea.dev/update";
/// Keys of a ConfigMap or Secret whose values its chart has generated, separated by commas. The command line adds it.
pub const GENERATED: &str = "marea.dev/generated";
/// Those of the [`GENERATED`] keys whose live values the command line could not read, and that keep them. Does not
/// reach the cluster.
pub const KEEP_VALUES: &str = "marea.dev/keep-values";
/// Those of the [`GENERATED`] keys whose live values the revision may replace. Does not reach the cluster.
pub const REPLACE_VALUES: &str = "marea.dev/replace-values";
/// Hashes of what the generated hashes of an object were computed from, in JSON. The command line adds it.
pub const GENERATED_FROM: &str = "marea.dev/generated-from";
/// Places of an object to which its chart has copied values of Secrets, in JSON. The command line adds it.
pub const SECRET_COPIES: &str = "marea.dev/secret-copies";
/// `"true"`: the object is meant to contain text that SOPS or git-crypt has encrypted.
pub const ENCRYPTED: &str = "marea.dev/encrypted";
/// `keep`: the object stays in the cluster when it is pruned or the task is deleted.
pub const ON_DELETE: &str = "marea.dev/on-delete";
/// Value of [`ON_DELETE`]: the object stays when it leaves the files, but goes with the task.
pub const KEEP_WHEN_PRUNED: &str = "keep-when-pruned";
/// Value of [`ON_DELETE`]: the object outlives the task, but goes when it leaves the files.
pub const KEEP_WHEN_DELETED: &str = "keep-when-deleted";
/// Servers that the task asks for, separated by commas. The object's pods get the credentials.
pub const NEEDS: &str = "marea.dev/needs";
/// Objects of the task in the same namespace, as `Kind/name` and separated by commas. The object is applied when they
/// are healthy or complete.
pub const DEPENDS_ON: &str = "marea.dev/depends-on";
/// On the Deployment of a computation's workers: `programs`, or `command` if they are runners. The revision then waits
/// for room in the cluster, and its pods stop if it fails.
pub const COMPUTATION: &str = "marea.dev/computation";
/// Id of an upload that the task's pods may read. It is kept as long as the task.
pub const UPLOAD: &str = "marea.dev/upload";
/// Id of another task of the tenant, whose outputs of pieces the task's pods may read.
pub const FROM: &str = "marea.dev/from";
/// Order of the object's pods among those of its tenant, where Kueue shares the cluster.
pub const PRIORITY: &str = "marea.dev/priority";

/// `"false"` on a ConfigMap, a Secret or a workload: changed settings do not replace pods.
pub const RESTART: &str = "marea.dev/restart";
/// `blue-green` or `canary`: a copy of the Deployment tries each change first.
pub const ROLLOUT: &str = "marea.dev/rollout";
/// Number of pods of a canary.
pub const CANARY_REPLICAS: &str = "marea.dev/canary-replicas";
/// Time for which a canary serves, or `manual`.
pub const CANARY_FOR: &str = "marea.dev/canary-for";
/// Time for which a Service selects both the original and the copy before it drops one of them.
pub const OVERLAP_FOR: &str = "marea.dev/overlap-for";
/// Label that a copy shares with the pods of its original, set by Marea. Services select both by it.
pub const SERVES: &str = "marea.dev/serves";
/// Label of a ConfigMap with scaling rules for workloads of its namespace. Its value does not matter.
pub const SCALING_RULES: &str = "marea.dev/scaling-rules";

/// Label with the task's id, set by Marea.
pub const TASK: &str = "marea.dev/task";
/// Name of the deleted task that has kept the object, set by Marea. The tenant's next task of that name gets it back.
pub const KEPT_BY: &str = "marea.dev/kept-by";
/// Id of the task from which the object was taken, set by Marea. Neither a revert nor the end of a lifetime deletes
/// what another task has created.
pub const TAKEN_FROM: &str = "marea.dev/taken-from";
/// Label with the tenant's name, set by Marea.
pub const TENANT: &str = "marea.dev/tenant";
/// Prefix of the pod labels with the servers that a pod may connect to, set by Marea. NetworkPolicies select pods by
/// these labels.
pub const NEEDS_LABEL_PREFIX: &str = "marea.dev/needs-";
/// Hash of the applied spec, set by Marea on a `kind: Job` and on objects that wait for others.
pub const SPEC_HASH: &str = "marea.dev/spec-hash";
/// Time of the command that has started a `kind: Job`, in milliseconds, set by Marea.
pub const STARTED_BY: &str = "marea.dev/started-by";
/// Number of the last change of a setting, set by Marea.
pub const SETTINGS_CHANGE: &str = "marea.dev/settings-change";
/// Generation of a task's credentials, set by Marea on their Secret and on the templates of pods that read it. A new
/// value restarts the pods.
pub const CREDENTIALS: &str = "marea.dev/credentials";
/// Scaling rule that sets the replicas of a workload. The autoscaler writes it, and removes it when the rule ends. While
/// it is there, applying a manifest leaves the replicas alone.
pub const SCALED_BY: &str = "marea.dev/scaled-by";
