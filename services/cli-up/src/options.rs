//! Options of `marea up`.

use std::{net::SocketAddr, path::PathBuf};

use clap::Args;

/// Options of `up`. Those with a variable, except `config`, are settings: `up::settings` merges them with the file, and
/// holds their defaults. The others are only flags.
#[derive(Debug, Args)]
pub struct UpOptions {
    /// YAML file of settings, named like their variables: `amqp_prefix` for MAREA_AMQP_PREFIX. Variables override it,
    /// and flags override both.
    #[arg(long, value_name = "FILE", env = "MAREA_CONFIG")]
    pub config: Option<PathBuf>,
    /// Print the resulting settings, with secrets hidden, and exit.
    #[arg(long)]
    pub print_config: bool,
    /// Folder that keeps all data [default: .marea].
    #[arg(
        long,
        value_name = "DIR",
        env = "MAREA_DATA",
        conflicts_with = "ephemeral"
    )]
    pub data: Option<PathBuf>,
    /// Delete the data of earlier runs first.
    #[arg(long, conflicts_with = "ephemeral")]
    pub reset: bool,
    /// Keep no data.
    #[arg(long)]
    pub ephemeral: bool,
    /// Address to listen on; port 0 takes any free port [default: 127.0.0.1:8080].
    #[arg(long, value_name = "ADDRESS", env = "MAREA_LISTEN", value_parser = parse_address)]
    pub listen: Option<SocketAddr>,
    /// Let phones in the local network vote: open a second port with only the public pages of contests, and print its
    /// QR code [default: port 8081 of all networks].
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "8081", value_parser = parse_shared_address)]
    pub share: Option<SocketAddr>,
    /// Write the server's URL to this file once everything is ready.
    #[arg(long, value_name = "FILE")]
    pub ready_file: Option<PathBuf>,
    /// Render a fractal in pieces, run two sample tasks, one with a scaling rule, and cast ballots in the sample contests.
    #[arg(long)]
    pub demo: bool,
    /// Folder of contests, one YAML file each, to use instead of the two samples, or with --demo in addition to them.
    #[arg(long, value_name = "DIR", env = "MAREA_CONTESTS")]
    pub contests: Option<String>,
    /// YAML file of scaling rules for any workload of the cluster; it is read again when it changes.
    #[arg(long, value_name = "FILE", env = "MAREA_SCALING_RULES")]
    pub scaling_rules: Option<String>,
    /// Apply tasks to a real cluster: the context of this name in your kubeconfig [default: a simulated cluster].
    #[arg(long, value_name = "NAME", env = "MAREA_KUBE_CONTEXT")]
    pub kube_context: Option<String>,
    /// RabbitMQ to use instead of the embedded queues.
    #[arg(long, value_name = "URL", env = "MAREA_AMQP", hide_env_values = true)]
    pub amqp: Option<String>,
    /// Prefix for exchanges and queues, so that several installations can share a broker.
    #[arg(long, value_name = "PREFIX", env = "MAREA_AMQP_PREFIX")]
    pub amqp_prefix: Option<String>,
    /// Redis Cluster to use instead of the embedded states and counters.
    #[arg(long, value_name = "URL", env = "MAREA_REDIS", hide_env_values = true)]
    pub redis: Option<String>,
    /// Blob storage to use instead of the embedded one: s3://, gs:// or a folder.
    #[arg(long, value_name = "URL", env = "MAREA_BLOBS")]
    pub blobs: Option<String>,
    /// MongoDB to use instead of the embedded log of ballots.
    #[arg(long, value_name = "URL", env = "MAREA_MONGO", hide_env_values = true)]
    pub mongo: Option<String>,
    /// Option of the blob storage; may be repeated.
    #[arg(
        long,
        value_name = "KEY=VALUE",
        env = "MAREA_BLOBS_OPTIONS",
        hide_env_values = true,
        value_delimiter = ','
    )]
    pub blobs_option: Vec<String>,
    /// Require tokens; this one is the administrator's.
    #[arg(
        long,
        value_name = "TOKEN",
        env = "MAREA_ADMIN_TOKEN",
        hide_env_values = true
    )]
    pub admin_token: Option<String>,
    /// Allow other computers to connect without a token: anybody who reaches the port can do everything.
    #[arg(long)]
    pub insecure: bool,
    /// Let tasks contain every kind, in every namespace except Marea's own. They act as the cluster's administrator.
    ///
    /// With tokens, use `marea tenant set NAME --cluster-wide` instead.
    #[arg(long, conflicts_with = "admin_token")]
    pub cluster_wide: bool,
    /// Allow web pages of this origin to read contests and to cast ballots; may be repeated.
    #[arg(
        long,
        value_name = "ORIGIN",
        env = "MAREA_CORS_ORIGIN",
        value_delimiter = ','
    )]
    pub cors_origin: Vec<String>,
    /// Log filter for stderr, for example info or warn,cluster_applier=debug [default: warn].
    #[arg(long, value_name = "FILTER", env = "MAREA_LOG")]
    pub log: Option<String>,
    /// Log format: json, pretty or auto [default: auto].
    #[arg(long, value_name = "FORMAT", env = "MAREA_LOG_FORMAT")]
    pub log_format: Option<String>,
    /// Server that receives traces by OTLP/HTTP, for example http://127.0.0.1:4318 [default:
    /// OTEL_EXPORTER_OTLP_ENDPOINT].
    #[arg(long, value_name = "URL", env = "MAREA_OTLP")]
    pub otlp: Option<String>,
}

fn parse_shared_address(text: &str) -> Result<SocketAddr, String> {
    text.parse::<u16>()
        .map(|port| SocketAddr::from(([0, 0, 0, 0], port)))
        .or_else(|_| parse_address(text))
}

fn parse_address(text: &str) -> Result<SocketAddr, String> {
    if let Ok(port) = text.parse::<u16>() {
        return Ok(SocketAddr::from(([127, 0, 0, 1], port)));
    }
    text.parse().map_err(|_| {
        "expected a port, or an IP address and a port, such as 127.0.0.1:8099".to_owned()
    })
}

/// Options of the command that the demo runs for each piece.
#[derive(Debug, Args)]
pub struct FractalOptions {
    /// Folder for the picture.
    pub folder: PathBuf,
    /// Number of the tile to render; without one, the tiles on stdin are joined.
    pub tile: Option<u32>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_alone_is_one_of_this_computer() {
        assert_eq!(
            parse_address("8091"),
            Ok(SocketAddr::from(([127, 0, 0, 1], 8091)))
        );
        assert_eq!(
            parse_address("[::1]:8091").map(|address| address.port()),
            Ok(8091)
        );
        assert!(parse_address("80910").is_err() && parse_address("localhost").is_err());
    }
}
