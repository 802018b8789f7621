//! Runs nginx with the routes of `k8s/front`. There is no kube-proxy, so CoreDNS answers the name of a service with the
//! addresses of its ready pods, as for a headless Service.

use std::{net::SocketAddr, path::Path, process::Command, time::Duration};

use anyhow::Result;
use testkit::{Kubernetes, Process, free_port, http};
use tokio::net::TcpStream;

use crate::{
    files::{find_program, read_adapted},
    pods::{HOSTS, Pods},
};

/// Both programs start within a second on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Services and ports that the configuration of `k8s/front` names.
const UPSTREAMS: [&str; 8] = [
    "entrypoint:8080;",
    "status-worker:8081;",
    "ingest:8084;",
    "ingest:9084;",
    "tally:8085;",
    "console:8086;",
    "versions:8087;",
    "autoscaler:8088;",
];
/// One path of each service behind the proxy.
const PATHS: [&str; 7] = [
    "/yaml",
    "/status",
    "/votes",
    "/contests",
    "/login",
    "/versions",
    "/scaling",
];

/// The proxy in front of all services.
pub struct Front {
    /// Its address, as a URL.
    pub url: String,
    /// URL that stands for the Service of `cluster-applier`, which other services call.
    pub(crate) applier_url: String,
    nginx: Process,
    _dns: Process,
}

impl Front {
    pub(crate) async fn start(
        folder: &Path,
        listen: SocketAddr,
        pods: &Pods,
        kubernetes: &Kubernetes,
    ) -> Result<Self> {
        let dns_port = free_port();
        let dns = start_dns(folder, dns_port).await?;

        let applier_port = free_port();
        let to_pods = format!("{} resolve max_fails=0; zone pods 1m;", pods.port());
        let values = [
            ("DNS_PORT", dns_port.to_string()),
            ("TO_PODS", to_pods.clone()),
            ("APPLIER_PORT", applier_port.to_string()),
            ("KUBELET_PORT", kubernetes.kubelet_port().to_string()),
            ("CLUSTER_FOLDER", kubernetes.folder().display().to_string()),
            ("LOG_FOLDER", pods.log_folder().display().to_string()),
        ];
        std::fs::write(
            folder.join("stack.conf"),
            read_adapted("dev/stack/nginx.conf", &values)?,
        )?;
        std::fs::write(folder.join("nginx.conf"), adapt_front(listen, &to_pods)?)?;

        // As root, nginx would change to a user that the machine may lack.
        let user = if rustix::process::geteuid().is_root() {
            "user root;"
        } else {
            ""
        };
        let mut command = Command::new(find_program("nginx")?);
        command.arg("-p").arg(folder).args([
            "-c",
            "nginx.conf",
            "-e",
            "stderr",
            "-g",
            &format!("daemon off; {user}"),
        ]);

        let nginx = Process::start("nginx", command, &folder.join("nginx.log"));
        nginx
            .await_ready(START_TIMEOUT, || {
                TcpStream::connect(("127.0.0.1", applier_port))
            })
            .await;
        let applier_url = format!("http://127.0.0.1:{applier_port}");
        Ok(Self {
            url: format!("http://{listen}"),
            applier_url,
            nginx,
            _dns: dns,
        })
    }

    /// Waits until nginx has found a pod of each service.
    pub(crate) async fn await_routes(&self) {
        let public = PATHS.map(|path| format!("{}{path}", self.url));
        for url in public.iter().chain([&self.applier_url]) {
            self.nginx
                .await_ready(START_TIMEOUT, || check_route(url))
                .await;
        }
    }
}

async fn check_route(url: &str) -> Result<()> {
    let status = http().get(url).send().await?.status();
    anyhow::ensure!(status.as_u16() != 502, "{url} answers {status}");
    Ok(())
}

async fn start_dns(folder: &Path, port: u16) -> Result<Process> {
    let settings =
        format!(".:{port} {{\n  bind 127.0.0.1\n  hosts {HOSTS} {{\n    reload 200ms\n  }}\n}}\n");
    std::fs::write(folder.join("Corefile"), settings)?;

    let mut command = Command::new(find_program("coredns")?);
    command.current_dir(folder).args(["-conf", "Corefile"]);
    let process = Process::start("coredns", command, &folder.join("coredns.log"));
    process
        .await_ready(START_TIMEOUT, || TcpStream::connect(("127.0.0.1", port)))
        .await;
    Ok(process)
}

/// Returns the configuration of `k8s/front` with local addresses. `to_pods` replaces the port of each Service.
fn adapt_front(listen: SocketAddr, to_pods: &str) -> Result<String> {
    let guard =
        r#"if ($is_foreign_host) { return 403 "only requests to localhost are allowed\n"; }"#;
    let mut replacements = vec![
        ("listen 8080 ", format!("{guard}\n    listen {listen} ")),
        (" /tmp/", " ".to_owned()),
        ("\nhttp {\n", "\nhttp {\n  include stack.conf;\n".to_owned()),
    ];

    for upstream in UPSTREAMS {
        let (service, _) = upstream.split_once(':').expect("each has a port");
        replacements.push((upstream, format!("{service}:{to_pods}")));
    }
    read_adapted("k8s/front/nginx.conf", &replacements)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_upstream_of_the_shipped_proxy_leads_to_pods() {
        let adapted = adapt_front("127.0.0.1:8090".parse().unwrap(), "PODS;").unwrap();

        assert_eq!(
            adapted.matches("  upstream ").count(),
            adapted.matches(":PODS;").count(),
            "{adapted}"
        );
        assert!(adapted.contains("listen 127.0.0.1:8090 "), "{adapted}");
    }
}
