//! Constraints that the API server checks but Kubernetes' OpenAPI documents omit: allowed values, number ranges and
//! mutually exclusive fields.
//!
//! Copied from `pkg/apis/*/validation` of the Kubernetes release.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{Range, TypeSchema, Union};

/// End of a type's name, a field, and its allowed values; for a list, those of its items.
type Enumeration = (&'static str, &'static str, &'static [&'static str]);

const PROTOCOLS: &[&str] = &["TCP", "UDP", "SCTP"];
const PULL_POLICIES: &[&str] = &["Always", "IfNotPresent", "Never"];
const TERMINATION_MESSAGE_POLICIES: &[&str] = &["File", "FallbackToLogsOnError"];
const RETENTION_POLICIES: &[&str] = &["Retain", "Delete"];
const NODE_INCLUSION_POLICIES: &[&str] = &["Honor", "Ignore"];
const TRAFFIC_POLICIES: &[&str] = &["Cluster", "Local"];
const SECURITY_PROFILES: &[&str] = &["RuntimeDefault", "Localhost", "Unconfined"];
const SELECTOR_OPERATORS: &[&str] = &["In", "NotIn", "Exists", "DoesNotExist"];

const ENUMERATIONS: &[Enumeration] = &[
    (
        "apps.v1.DeploymentStrategy",
        "type",
        &["RollingUpdate", "Recreate"],
    ),
    (
        "apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy",
        "whenDeleted",
        RETENTION_POLICIES,
    ),
    (
        "apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy",
        "whenScaled",
        RETENTION_POLICIES,
    ),
    (
        "apps.v1.StatefulSetSpec",
        "podManagementPolicy",
        &["OrderedReady", "Parallel"],
    ),
    (
        "apps.v1.StatefulSetUpdateStrategy",
        "type",
        &["RollingUpdate", "OnDelete"],
    ),
    (
        "autoscaling.v2.HPAScalingPolicy",
        "type",
        &["Pods", "Percent"],
    ),
    (
        "autoscaling.v2.HPAScalingRules",
        "selectPolicy",
        &["Max", "Min", "Disabled"],
    ),
    (
        "autoscaling.v2.MetricSpec",
        "type",
        &[
            "Resource",
            "ContainerResource",
            "Pods",
            "Object",
            "External",
        ],
    ),
    (
        "autoscaling.v2.MetricTarget",
        "type",
        &["Utilization", "AverageValue", "Value"],
    ),
    (
        "batch.v1.CronJobSpec",
        "concurrencyPolicy",
        &["Allow", "Forbid", "Replace"],
    ),
    (
        "batch.v1.JobSpec",
        "completionMode",
        &["NonIndexed", "Indexed"],
    ),
    (
        "batch.v1.JobSpec",
        "podReplacementPolicy",
        &["TerminatingOrFailed", "Failed"],
    ),
    (
        "batch.v1.PodFailurePolicyRule",
        "action",
        &["FailJob", "FailIndex", "Ignore", "Count"],
    ),
    ("core.v1.AppArmorProfile", "type", SECURITY_PROFILES),
    ("core.v1.Container", "imagePullPolicy", PULL_POLICIES),
    (
        "core.v1.Container",
        "terminationMessagePolicy",
        TERMINATION_MESSAGE_POLICIES,
    ),
    (
        "core.v1.Container",
        "restartPolicy",
        &["Always", "OnFailure", "Never"],
    ),
    ("core.v1.ContainerPort", "protocol", PROTOCOLS),
    ("core.v1.HTTPGetAction", "scheme", &["HTTP", "HTTPS"]),
    (
        "core.v1.HostPathVolumeSource",
        "type",
        &[
            "DirectoryOrCreate",
            "Directory",
            "FileOrCreate",
            "File",
            "Socket",
            "CharDevice",
            "BlockDevice",
        ],
    ),
    ("core.v1.ImageVolumeSource", "pullPolicy", PULL_POLICIES),
    (
        "core.v1.NodeSelectorRequirement",
        "operator",
        &["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"],
    ),
    (
        "core.v1.PersistentVolumeClaimSpec",
        "accessModes",
        &[
            "ReadWriteOnce",
            "ReadOnlyMany",
            "ReadWriteMany",
            "ReadWriteOncePod",
        ],
    ),
    (
        "core.v1.PersistentVolumeClaimSpec",
        "volumeMode",
        &["Filesystem", "Block"],
    ),
    ("core.v1.PodOS", "name", &["linux", "windows"]),
    (
        "core.v1.PodSecurityContext",
        "fsGroupChangePolicy",
        &["OnRootMismatch", "Always"],
    ),
    (
        "core.v1.PodSecurityContext",
        "supplementalGroupsPolicy",
        &["Merge", "Strict"],
    ),
    (
        "core.v1.PodSpec",
        "dnsPolicy",
        &["ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"],
    ),
    (
        "core.v1.PodSpec",
        "preemptionPolicy",
        &["PreemptLowerPriority", "Never"],
    ),
    (
        "core.v1.PodSpec",
        "restartPolicy",
        &["Always", "OnFailure", "Never"],
    ),
    ("core.v1.SeccompProfile", "type", SECURITY_PROFILES),
    (
        "core.v1.SecurityContext",
        "procMount",
        &["Default", "Unmasked"],
    ),
    ("core.v1.ServicePort", "protocol", PROTOCOLS),
    (
        "core.v1.ServiceSpec",
        "externalTrafficPolicy",
        TRAFFIC_POLICIES,
    ),
    (
        "core.v1.ServiceSpec",
        "internalTrafficPolicy",
        TRAFFIC_POLICIES,
    ),
    ("core.v1.ServiceSpec", "ipFamilies", &["IPv4", "IPv6"]),
    (
        "core.v1.ServiceSpec",
        "ipFamilyPolicy",
        &["SingleStack", "PreferDualStack", "RequireDualStack"],
    ),
    (
        "core.v1.ServiceSpec",
        "sessionAffinity",
        &["None", "ClientIP"],
    ),
    (
        "core.v1.ServiceSpec",
        "type",
        &["ClusterIP", "NodePort", "LoadBalancer", "ExternalName"],
    ),
    (
        "core.v1.Toleration",
        "effect",
        &["NoSchedule", "PreferNoSchedule", "NoExecute"],
    ),
    ("core.v1.Toleration", "operator", &["Equal", "Exists"]),
    (
        "core.v1.TopologySpreadConstraint",
        "nodeAffinityPolicy",
        NODE_INCLUSION_POLICIES,
    ),
    (
        "core.v1.TopologySpreadConstraint",
        "nodeTaintsPolicy",
        NODE_INCLUSION_POLICIES,
    ),
    (
        "core.v1.TopologySpreadConstraint",
        "whenUnsatisfiable",
        &["DoNotSchedule", "ScheduleAnyway"],
    ),
    (
        "core.v1.VolumeMount",
        "mountPropagation",
        &["None", "HostToContainer", "Bidirectional"],
    ),
    (
        "core.v1.VolumeMount",
        "recursiveReadOnly",
        &["Disabled", "IfPossible", "Enabled"],
    ),
    (
        "networking.v1.HTTPIngressPath",
        "pathType",
        &["Prefix", "Exact", "ImplementationSpecific"],
    ),
    ("networking.v1.NetworkPolicyPort", "protocol", PROTOCOLS),
    (
        "networking.v1.NetworkPolicySpec",
        "policyTypes",
        &["Ingress", "Egress"],
    ),
    (
        "policy.v1.PodDisruptionBudgetSpec",
        "unhealthyPodEvictionPolicy",
        &["IfHealthyBudget", "AlwaysAllow"],
    ),
    (
        "meta.v1.LabelSelectorRequirement",
        "operator",
        SELECTOR_OPERATORS,
    ),
];

const UNLIMITED: i64 = i64::MAX;
const MAX_PORT: i64 = 65_535;
const MAX_ID: i64 = i32::MAX as i64;
const MAX_FILE_MODE: i64 = 0o777;

/// End of a type's name, its fields, and their minimum and maximum.
const RANGES: &[(&str, &[&str], i64, i64)] = &[
    (
        "apps.v1.DeploymentSpec",
        &[
            "replicas",
            "minReadySeconds",
            "revisionHistoryLimit",
            "progressDeadlineSeconds",
        ],
        0,
        UNLIMITED,
    ),
    (
        "apps.v1.RollingUpdateStatefulSetStrategy",
        &["partition"],
        0,
        UNLIMITED,
    ),
    (
        "apps.v1.StatefulSetSpec",
        &["replicas", "minReadySeconds", "revisionHistoryLimit"],
        0,
        UNLIMITED,
    ),
    (
        "autoscaling.v1.HorizontalPodAutoscalerSpec",
        &[
            "minReplicas",
            "maxReplicas",
            "targetCPUUtilizationPercentage",
        ],
        1,
        UNLIMITED,
    ),
    ("autoscaling.v2.HPAScalingPolicy", &["value"], 1, UNLIMITED),
    (
        "autoscaling.v2.HPAScalingPolicy",
        &["periodSeconds"],
        1,
        1_800,
    ),
    (
        "autoscaling.v2.HPAScalingRules",
        &["stabilizationWindowSeconds"],
        0,
        3_600,
    ),
    (
        "autoscaling.v2.HorizontalPodAutoscalerSpec",
        &["minReplicas", "maxReplicas"],
        1,
        UNLIMITED,
    ),
    (
        "autoscaling.v2.MetricTarget",
        &["averageUtilization"],
        1,
        UNLIMITED,
    ),
    (
        "batch.v1.CronJobSpec",
        &[
            "startingDeadlineSeconds",
            "successfulJobsHistoryLimit",
            "failedJobsHistoryLimit",
        ],
        0,
        UNLIMITED,
    ),
    (
        "batch.v1.JobSpec",
        &[
            "parallelism",
            "completions",
            "activeDeadlineSeconds",
            "backoffLimit",
            "ttlSecondsAfterFinished",
            "backoffLimitPerIndex",
            "maxFailedIndexes",
        ],
        0,
        UNLIMITED,
    ),
    ("core.v1.ClientIPConfig", &["timeoutSeconds"], 1, 86_400),
    (
        "core.v1.ConfigMapVolumeSource",
        &["defaultMode"],
        0,
        MAX_FILE_MODE,
    ),
    ("core.v1.ContainerPort", &["containerPort"], 1, MAX_PORT),
    ("core.v1.ContainerPort", &["hostPort"], 0, MAX_PORT),
    ("core.v1.DownwardAPIVolumeFile", &["mode"], 0, MAX_FILE_MODE),
    (
        "core.v1.DownwardAPIVolumeSource",
        &["defaultMode"],
        0,
        MAX_FILE_MODE,
    ),
    ("core.v1.GRPCAction", &["port"], 1, MAX_PORT),
    ("core.v1.KeyToPath", &["mode"], 0, MAX_FILE_MODE),
    (
        "core.v1.PodSecurityContext",
        &["runAsUser", "runAsGroup", "fsGroup", "supplementalGroups"],
        0,
        MAX_ID,
    ),
    ("core.v1.PodSpec", &["activeDeadlineSeconds"], 1, MAX_ID),
    (
        "core.v1.PodSpec",
        &["terminationGracePeriodSeconds"],
        0,
        UNLIMITED,
    ),
    ("core.v1.PreferredSchedulingTerm", &["weight"], 1, 100),
    (
        "core.v1.Probe",
        &[
            "initialDelaySeconds",
            "timeoutSeconds",
            "periodSeconds",
            "successThreshold",
            "failureThreshold",
        ],
        0,
        UNLIMITED,
    ),
    (
        "core.v1.Probe",
        &["terminationGracePeriodSeconds"],
        1,
        UNLIMITED,
    ),
    (
        "core.v1.ProjectedVolumeSource",
        &["defaultMode"],
        0,
        MAX_FILE_MODE,
    ),
    (
        "core.v1.SecretVolumeSource",
        &["defaultMode"],
        0,
        MAX_FILE_MODE,
    ),
    (
        "core.v1.SecurityContext",
        &["runAsUser", "runAsGroup"],
        0,
        MAX_ID,
    ),
    (
        "core.v1.ServiceAccountTokenProjection",
        &["expirationSeconds"],
        600,
        1 << 32,
    ),
    ("core.v1.ServicePort", &["port"], 1, MAX_PORT),
    ("core.v1.ServicePort", &["nodePort"], 0, MAX_PORT),
    ("core.v1.SleepAction", &["seconds"], 0, UNLIMITED),
    (
        "core.v1.TopologySpreadConstraint",
        &["maxSkew", "minDomains"],
        1,
        UNLIMITED,
    ),
    ("core.v1.WeightedPodAffinityTerm", &["weight"], 1, 100),
    ("networking.v1.NetworkPolicyPort", &["endPort"], 1, MAX_PORT),
    ("networking.v1.ServiceBackendPort", &["number"], 1, MAX_PORT),
];

/// End of a type's name, its mutually exclusive fields (if empty, all fields except `name`), and whether one of them is
/// required.
const UNIONS: &[(&str, &[&str], bool)] = &[
    (
        "batch.v1.PodFailurePolicyRule",
        &["onExitCodes", "onPodConditions"],
        true,
    ),
    (
        "core.v1.DownwardAPIVolumeFile",
        &["fieldRef", "resourceFieldRef"],
        true,
    ),
    (
        "core.v1.EnvFromSource",
        &["configMapRef", "secretRef"],
        true,
    ),
    ("core.v1.EnvVarSource", &[], true),
    (
        "core.v1.LifecycleHandler",
        &["exec", "httpGet", "tcpSocket", "sleep"],
        true,
    ),
    (
        "core.v1.Probe",
        &["exec", "httpGet", "tcpSocket", "grpc"],
        true,
    ),
    // A volume without a source is an emptyDir.
    ("core.v1.Volume", &[], false),
    ("core.v1.VolumeProjection", &[], false),
    (
        "networking.v1.IngressBackend",
        &["service", "resource"],
        true,
    ),
    (
        "networking.v1.ServiceBackendPort",
        &["name", "number"],
        true,
    ),
    (
        "policy.v1.PodDisruptionBudgetSpec",
        &["minAvailable", "maxUnavailable"],
        false,
    ),
];

/// Adds the constraints of this module to the types.
pub fn add_value_rules(types: &mut BTreeMap<String, TypeSchema>) {
    for &(name, field, values) in ENUMERATIONS {
        let schema = find_type_mut(types, name)
            .fields
            .get_mut(field)
            .expect("the tables name fields of the release");
        schema.values_allowed = values.iter().map(|v| Value::from(*v)).collect();
    }

    for &(name, fields, least, most) in RANGES {
        let schema = find_type_mut(types, name);
        for &field in fields {
            let field = schema
                .fields
                .get_mut(field)
                .expect("the tables name fields of the release");
            field.range = Some(Range { least, most });
        }
    }

    for &(name, fields, required) in UNIONS {
        let schema = find_type_mut(types, name);
        let all = schema.fields.keys().filter(|f| *f != "name").cloned();
        let fields = if fields.is_empty() {
            all.collect()
        } else {
            fields.iter().map(|f| (*f).into()).collect()
        };
        schema.union = Some(Union { fields, required });
    }
}

fn find_type_mut<'t>(types: &'t mut BTreeMap<String, TypeSchema>, end: &str) -> &'t mut TypeSchema {
    for prefix in ["io.k8s.api.", "io.k8s.apimachinery.pkg.apis."] {
        let name = format!("{prefix}{end}");
        if types.contains_key(&name) {
            return types.get_mut(&name).expect("contains_key returned true");
        }
    }
    unreachable!("the tables name types of the release: {end}")
}
