//! The text that `make stack` prints once everything runs.

use std::{os::unix::fs::symlink, path::Path, time::Duration};

use anyhow::{Context, Result};
use stack::Stack;

/// Returns what runs and where, and the next steps.
pub fn describe_stack(stack: &Stack, programs: &Path, took: Duration) -> Result<String> {
    let version = env!("CARGO_PKG_VERSION");
    let seconds = took.as_secs();
    let url = &stack.front.url;
    let prometheus = &stack.prometheus.url;
    let broker = stack.stores.rabbit.management(0);
    let logs = stack.pods.log_folder().display();
    let line = prepare_shell(stack, programs)?;

    Ok(format!(
        "
marea {version}: separate services, ready in {seconds} s
  Web         {url}
  System      {url}/system
  API         {url}/docs
  Prometheus  {prometheus}
  RabbitMQ    {broker}
  Logs        {logs}/*.log
  Real        each replica of a service, RabbitMQ, Redis Cluster, MongoDB, S3,
              Prometheus, and Kubernetes' control plane with its autoscalers
  Simulated   the nodes, and so the pods of tasks: no container runs
  Access      this computer only, without a token
  Data        nothing is kept

For marea and kubectl, paste or eval this line in another terminal:

  {line}

Next: make load   marea system --watch   kubectl get hpa --watch   Ctrl-C stops
"
    ))
}

/// Links `marea`, `kubectl` and the kubeconfig into the stack's folder, and returns the command that selects them.
fn prepare_shell(stack: &Stack, programs: &Path) -> Result<String> {
    let bin = stack.folder().join("bin");
    std::fs::create_dir(&bin)?;
    symlink(programs.join("marea"), bin.join("marea"))?;
    symlink(
        stack
            .kubernetes
            .kubectl()
            .context("kubectl is not installed")?
            .get_program(),
        bin.join("kubectl"),
    )?;

    let kubeconfig = stack.folder().join("kubeconfig");
    symlink(stack.kubeconfig()?, &kubeconfig)?;

    Ok(format!(
        "export MAREA_SERVER={} KUBECONFIG={} PATH={}:\"$PATH\"; unset MAREA_TOKEN",
        shlex::try_quote(&stack.front.url)?,
        shlex::try_quote(&kubeconfig.to_string_lossy())?,
        shlex::try_quote(&bin.to_string_lossy())?,
    ))
}
