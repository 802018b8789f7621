//! Installs Kueue as one task, from its release manifests and with the queues that its webhooks guard.

use std::{fs, path::PathBuf, process::Command};

use testkit::{BUSYBOX_IMAGE, InstallationOptions, NodeInstallation, in_own_network};

use super::User;
use crate::program::ok;

const QUEUES: &str = "\
{apiVersion: kueue.x-k8s.io/v1beta2, kind: ResourceFlavor, metadata: {name: any}}
---
{apiVersion: kueue.x-k8s.io/v1beta2, kind: ClusterQueue, metadata: {name: all}, spec: {namespaceSelector: {},
  resourceGroups: [{coveredResources: [cpu], flavors: [{name: any, resources: [{name: cpu, nominalQuota: 1}]}]}]}}
---
{apiVersion: kueue.x-k8s.io/v1beta2, kind: LocalQueue, metadata: {name: work, namespace: default}, spec: {clusterQueue: all}}
";

#[test]
#[ignore = "long"]
fn kueue_is_installed_as_one_task_and_a_queued_job_runs() {
    let script = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../libs/testing/testkit/servers/kueue.sh"
    );
    let built = PathBuf::from(ok(Command::new(script).output().expect("started").into()).trim());
    let version = built
        .to_string_lossy()
        .rsplit("kueue-")
        .next()
        .expect("a name")
        .to_owned();

    in_own_network(async || {
        let installation = NodeInstallation::start_with(InstallationOptions {
            is_cluster_wide: true,
            ..Default::default()
        })
        .await?;
        installation
            .node
            .load_program(&format!("localhost/kueue:{version}"), &built.join("kueue"));
        let user = User::new(&installation);
        user.write(
            "kueue.yaml",
            fs::read(built.join("manifests.yaml")).expect("built"),
        );
        user.write("queues.yaml", QUEUES);
        ok(user
            .run(
                "apply -f kueue.yaml -f queues.yaml --name kueue --wait --timeout 5m",
                &[],
            )
            .await);

        user.write("job.yaml", format!(
            "{{apiVersion: batch/v1, kind: Job, metadata: {{name: count, labels: {{kueue.x-k8s.io/queue-name: work}}}}, spec: \
             {{template: {{spec: {{restartPolicy: Never, containers: [{{name: count, image: '{BUSYBOX_IMAGE}', \
             command: [echo, counted], resources: {{requests: {{cpu: 100m}}}}}}]}}}}}}}}"
        ));
        ok(user.run("apply -f job.yaml --wait --timeout 2m", &[]).await);
        assert!(ok(user.run("logs job", &[]).await).contains("counted"));
        assert_eq!(user.kubectl("get workloads --namespace default --output jsonpath={.items[*].status.admission.clusterQueue}"), "all");

        // The queue and the flavor have finalizers, which only a running Kueue removes.
        ok(user.run("delete job --wait", &[]).await);
        ok(user
            .run("delete kueue --prune-cluster-wide --wait --timeout 3m", &[])
            .await);
        let left = user.kubectl("get crds,namespaces,clusterroles,apiservices,mutatingwebhookconfigurations --output name");
        assert!(!left.contains("kueue"), "{left}");
        Some(())
    });
}
