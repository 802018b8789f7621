//! The program behind `make stack`. `dev/stack/run` installs its servers, builds it and starts it.

mod banner;
mod laptop;

use std::{
    net::{SocketAddr, TcpListener},
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use stack::Stack;
use tokio::signal::unix::{SignalKind, signal};

/// Time limit for the first metrics to reach the autoscalers. They need 15 s on an idle machine.
const METRICS_TIMEOUT: Duration = Duration::from_secs(300);

/// Run Marea's separate services with real servers and autoscalers.
#[derive(Parser)]
#[command(override_usage = "make stack [ARGS=\"--listen ADDRESS\"]")]
struct Cli {
    /// Loopback address of the pages and the API.
    #[arg(long, value_name = "ADDRESS", default_value = "127.0.0.1:8080", value_parser = parse_address)]
    listen: SocketAddr,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    let result = tokio::select! {
        biased;
        result = await_stop() => result,
        result = Box::pin(serve(cli.listen)) => result,
    };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn parse_address(text: &str) -> Result<SocketAddr> {
    let address = text
        .replacen("localhost:", "127.0.0.1:", 1)
        .parse::<SocketAddr>();
    let address = address.context("expected an address with a port, such as 127.0.0.1:8090")?;
    ensure!(
        address.ip().is_loopback(),
        "the stack asks for no tokens, so it listens only on loopback, such as 127.0.0.1:{}",
        address.port()
    );
    Ok(address)
}

/// Waits for Ctrl-C, SIGTERM or the end of make. Dropping the stack then kills its processes; after any other end of
/// this process, testkit does that.
async fn await_stop() -> Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::TERM))?;

    tokio::select! {
        _ = interrupt.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
    }
}

/// Starts the stack, and keeps it running. Returns only if that fails.
async fn serve(listen: SocketAddr) -> Result<()> {
    let began = Instant::now();
    let listen = check_port(listen)?;
    let programs = std::env::current_exe()?
        .parent()
        .context("this program is in no folder")?
        .to_owned();

    let stack = Box::pin(Stack::start(laptop::choose_options(listen, &programs))).await?;
    eprintln!("[stack] waiting for the first metrics");
    await_autoscalers(&stack).await?;

    print!(
        "{}",
        banner::describe_stack(&stack, &programs, began.elapsed())?
    );
    std::future::pending().await
}

/// Checks that the port is free, and replaces the port 0 by one that is.
fn check_port(mut listen: SocketAddr) -> Result<SocketAddr> {
    if listen.port() == 0 {
        listen.set_port(testkit::free_port());
    }

    match TcpListener::bind(listen) {
        Ok(_) => Ok(listen),
        Err(error) => anyhow::bail!(
            "cannot listen on {listen}: {error}. Stop `make up` or another stack, or choose another port with \
             ARGS=\"--listen 127.0.0.1:PORT\""
        ),
    }
}

/// Waits until each HorizontalPodAutoscaler has its metric.
async fn await_autoscalers(stack: &Stack) -> Result<()> {
    let mut kubectl = tokio::process::Command::from(
        stack
            .kubernetes
            .kubectl()
            .context("kubectl is not installed")?,
    );
    kubectl.args([
        "wait",
        "hpa",
        "--all",
        "--all-namespaces",
        "--for=condition=ScalingActive",
    ]);
    kubectl
        .arg(format!("--timeout={}s", METRICS_TIMEOUT.as_secs()))
        .env("KUBECACHEDIR", stack.folder());

    let output = kubectl.kill_on_drop(true).output().await?;
    ensure!(
        output.status.success(),
        "the autoscalers get no metrics: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(())
}
