//! Parses the setting `log`.

use tracing_subscriber::{EnvFilter, filter::LevelFilter};

use crate::config::ConfigError;

/// lapin logs an error when a queue does not exist, which is an expected answer to some requests, and hides a refused
/// login behind its retries. `messaging` logs the causes. The setting can enable these logs.
const DEFAULTS: &str = "lapin::channel=off,lapin::io_loop=off";

/// Parses a filter such as `info,apply_engine=debug`.
pub(super) fn parse_filter(filter: &str) -> Result<EnvFilter, ConfigError> {
    let renamed = filter
        .split(',')
        .filter_map(replace_hyphens)
        .map(|directive| directive + ",");
    // Of two directives for one target, the later one applies. No filter hides the warning about itself.
    EnvFilter::try_new(format!(
        "{DEFAULTS},{}=warn,{}{filter}",
        module_path!(),
        renamed.collect::<String>()
    ))
    .map_err(|e| ConfigError(format!("the setting `log`: {e}")))
}

/// Warns if the filter is one word that is no level. A misspelled level counts as a crate, and so turns all logs off.
pub(super) fn warn_about_unknown_level(filter: &str) {
    if filter.chars().all(char::is_alphabetic) && filter.parse::<LevelFilter>().is_err() {
        tracing::warn!(
            filter,
            "the setting `log` names no level, so it selects only a crate of that name; the levels are error, warn, \
             info, debug and trace"
        );
    }
}

/// Returns a directive with the name that its crate has in logs, if that name has hyphens.
fn replace_hyphens(directive: &str) -> Option<String> {
    let directive = directive.trim();
    let (name, rest) =
        directive.split_at(directive.find([':', '[', '=']).unwrap_or(directive.len()));
    name.contains('-').then(|| name.replace('-', "_") + rest)
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    fn list_debug_targets(filter: &str) -> [bool; 4] {
        let subscriber =
            tracing_subscriber::registry().with(parse_filter(filter).expect("a filter"));
        tracing::subscriber::with_default(subscriber, || {
            [
                enabled!(target: "apply_engine::apply", Level::DEBUG),
                enabled!(target: "apply_engine::prune", Level::DEBUG),
                enabled!(target: "cluster_applier", Level::DEBUG),
                enabled!(target: "task_records::sweep", Level::DEBUG),
            ]
        })
    }

    #[test]
    fn the_name_of_a_crate_may_have_hyphens() {
        assert_eq!(
            list_debug_targets("apply-engine::prune=debug,task-records"),
            [false, true, false, true]
        );
    }

    #[test]
    fn a_misspelled_level_gets_a_warning() {
        let warns = |filter| {
            let (mut lines, writer) = std::io::pipe().expect("a pipe");
            let logs = tracing_subscriber::fmt::layer().with_writer(std::sync::Arc::new(writer));
            let subscriber = tracing_subscriber::registry()
                .with(logs)
                .with(parse_filter(filter).expect("a filter"));
            tracing::subscriber::with_default(subscriber, || warn_about_unknown_level(filter));
            std::io::read_to_string(&mut lines)
                .expect("text")
                .contains("names no level")
        };
        assert_eq!(["warning", "degub"].map(warns), [true; 2]);
        assert_eq!(
            ["", "off", "WARN", "ingest=debug", "warn,ingest"].map(warns),
            [false; 5]
        );
    }
}
