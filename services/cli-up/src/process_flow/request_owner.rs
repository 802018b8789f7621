//! Tells the services of this process apart in the metrics of requests, which have only a method and a route.

/// Services by the first segment of their routes, as in `k8s/front/nginx.conf`. A test compares both.
const OWNERS: [(&str, &[&str]); 6] = [
    (
        "entrypoint",
        &[
            "yaml",
            "swj",
            "result",
            "tenants",
            "tokens",
            "dead-letters",
            "audit-log",
            "receivers",
            "queue",
            "usage",
            "applications",
            "sessions",
            "docs",
            "openapi.json",
        ],
    ),
    ("status-worker", &["status"]),
    (
        "ingest",
        &[
            "votes",
            "scores",
            "contest-files",
            "vote",
            "marea.ingest.v1.Ingest",
        ],
    ),
    ("tally", &["voted", "screen"]),
    ("autoscaler", &["scaling"]),
    ("versions", &["versions"]),
];

/// Returns the service that answers a route; `None` for probes, internal routes and unknown paths.
pub fn find_owner(method: &str, route: &str) -> Option<&'static str> {
    let first = route.strip_prefix('/')?.split('/').next()?;
    match first {
        "livez" | "readyz" | "metrics" | "internal" => None,
        "contests" => match (method, route.split('/').nth(3)) {
            ("POST", Some("ballots" | "strikes" | "unread"))
            | ("PUT" | "DELETE", None)
            | (_, Some("gate" | "round" | "codes")) => Some("ingest"),
            _ => Some("tally"),
        },
        "system" if ["/system/flow", "/system/ballots"].contains(&route) => Some("autoscaler"),
        _ => Some(
            OWNERS
                .iter()
                .find(|(_, segments)| segments.contains(&first))
                .map_or("console", |(name, _)| name),
        ),
    }
}

#[cfg(test)]
mod tests;
