//! Data sources for scaling rules that only `marea up` has: `marea-ballots`, the measured rates of its ballots, and
//! `simulated-load`, a made-up load that rises and falls.

use std::{f64::consts::TAU, net::SocketAddr};

use axum::{Json, Router, routing::get};
use jiff::Timestamp;
use metric_sources::catalog;
use scaling::{RuleFile, SourceDefinition};
use serde_json::json;
use task_model::Tenant;

/// Path of the figures about ballots.
pub const BALLOTS_PATH: &str = "/internal/ballots";
/// Path of the simulated load.
const PATH: &str = "/internal/simulated-load";
/// Time between two peaks, in seconds.
const PERIOD: f64 = 120.0;
/// Average load, in requests per second.
const AVERAGE: f64 = 200.0;
/// Difference between the average and a peak, in requests per second.
const SWING: f64 = 150.0;

/// Returns the route that serves the simulated load.
pub fn route_simulated_load() -> Router {
    Router::new().route(
        PATH,
        get(|| async { Json(json!({ "requests_per_second": load_at(Timestamp::now()) })) }),
    )
}

/// Returns a rule file with the sources. Tasks of this computer's user may use them in their own rules.
pub fn rule_file(address: SocketAddr) -> String {
    let tenant = Tenant::local();
    let source = |path| json!({ "type": "http", "url": format!("http://{address}{path}"), "share_with": [tenant.default_namespace()] });
    json!({ "sources": { "marea-ballots": source(BALLOTS_PATH), "simulated-load": source(PATH) } })
        .to_string()
}

/// Returns the sources for checks of rules, which send no requests.
pub fn define_sources() -> Vec<SourceDefinition> {
    let nowhere = SocketAddr::from(([127, 0, 0, 1], 0));
    RuleFile::parse_in_scope(&rule_file(nowhere), &catalog(), None)
        .map(|file| file.sources)
        .unwrap_or_default()
}

fn load_at(now: Timestamp) -> f64 {
    (AVERAGE + SWING * (TAU * now.as_duration().as_secs_f64() / PERIOD).sin()).round()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_rises_and_falls() {
        let at = |second| load_at(Timestamp::from_second(second).expect("a time"));
        assert_eq!(
            [at(0), at(30), at(60), at(90), at(120)],
            [200.0, 350.0, 200.0, 50.0, 200.0]
        );
    }

    #[test]
    fn the_rule_of_the_demo_uses_the_source() {
        let file = rule_file(SocketAddr::from(([127, 0, 0, 1], 8080)));
        let own = RuleFile::parse_in_scope(&file, &catalog(), None).expect("a rule file");
        let map: serde_json::Value =
            serde_saphyr::from_str(include_str!("../../../../docs/samples/scaling.yaml"))
                .expect("a ConfigMap");
        let rules = map["data"]["rules.yaml"].as_str().expect("rules");
        let scope = scaling::TenantScope::new("default", 50, &own.sources);
        assert_eq!(
            RuleFile::parse_in_scope(rules, &catalog(), Some(&scope))
                .expect("valid rules")
                .rules
                .len(),
            1
        );
    }
}
