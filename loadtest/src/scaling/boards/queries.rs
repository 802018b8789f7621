//! Queries of the dashboards and rules.

use std::fmt;

use anyhow::{Context, Result, ensure};
use promql_parser::{
    parser::{self, BinaryExpr, Expr, VectorSelector},
    util::{ExprVisitor, walk_expr},
};
use serde_json::Value;
use stack::{Prometheus, RULES};

/// Values for Grafana's variables: intervals, and choices of the viewer. Only the pods of Marea have processes here, so
/// the queries of container metrics use its namespace.
const VARIABLES: [(&str, &str); 7] = [
    ("$__rate_interval", "1m"),
    ("$__interval", "1m"),
    ("$__range", "15m"),
    ("$tenant", "demo|marea"),
    ("$cpu", "0.03"),
    ("$memory", "0.004"),
    ("$disk", "0.1"),
];

/// Query of a dashboard or rule.
pub struct Query {
    /// Dashboard and panel, or name of the rule.
    of: String,
    text: String,
    /// Series that the query filters, if it has no data while everything is fine.
    selectors: Vec<String>,
}

impl Query {
    fn new(of: String, text: &str) -> Result<Self> {
        let expression = parser::parse(text)
            .map_err(anyhow::Error::msg)
            .with_context(|| of.clone())?;
        let mut parts = QueryParts::default();
        walk_expr(&mut parts, &expression).map_err(anyhow::Error::msg)?;
        ensure!(
            !parts.selectors.is_empty(),
            "{of}: the query reads no series"
        );

        let selectors = if parts.filters {
            parts.selectors
        } else {
            vec![]
        };
        Ok(Self {
            of,
            text: text.to_owned(),
            selectors,
        })
    }

    /// Returns true if the query has a value, or if every series that it filters has one.
    pub async fn has_data(&self, prometheus: &Prometheus) -> Result<bool> {
        if prometheus
            .has_data(&self.text)
            .await
            .with_context(|| self.to_string())?
        {
            return Ok(true);
        }
        for selector in &self.selectors {
            if !prometheus
                .has_data(selector)
                .await
                .with_context(|| self.to_string())?
            {
                return Ok(false);
            }
        }
        Ok(!self.selectors.is_empty())
    }
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}: {}",
            self.of,
            self.text.split_whitespace().collect::<Vec<_>>().join(" ")
        )
    }
}

/// Series that a query reads.
#[derive(Default)]
struct QueryParts {
    selectors: Vec<String>,
    /// True if the query filters their values.
    filters: bool,
}

impl ExprVisitor for QueryParts {
    type Error = String;

    fn pre_visit(&mut self, expression: &Expr) -> Result<bool, String> {
        match expression {
            Expr::VectorSelector(selector) => self.selectors.push(format_selector(selector)),
            Expr::MatrixSelector(matrix) => self.selectors.push(format_selector(&matrix.vs)),
            Expr::Binary(BinaryExpr { op, .. })
                if op.is_comparison_operator() || op.is_set_operator() =>
            {
                self.filters = true;
            }
            Expr::Call(call) if call.func.name == "absent" => self.filters = true,
            _ => {}
        }
        Ok(true)
    }
}

/// Returns the selector without its offset.
fn format_selector(selector: &VectorSelector) -> String {
    Expr::VectorSelector(VectorSelector {
        offset: None,
        at: None,
        ..selector.clone()
    })
    .to_string()
}

/// Reads all queries.
pub fn read_queries() -> Result<Vec<Query>> {
    let monitoring = testkit::workspace().join("k8s/monitoring");
    let mut all = vec![];

    for folder in ["dashboards", "dashboards/tenants"] {
        for file in std::fs::read_dir(monitoring.join(folder))? {
            let path = file?.path();
            if path
                .extension()
                .is_some_and(|extension| extension == "json")
            {
                let board: Value = serde_json::from_slice(&std::fs::read(&path)?)?;
                read_panels(&board, &mut all)?;
            }
        }
    }

    for name in RULES {
        let rules: Value = serde_saphyr::from_str(&std::fs::read_to_string(
            monitoring.join(format!("rules/{name}.yaml")),
        )?)?;
        let groups = rules["groups"].as_array().into_iter().flatten();
        for rule in groups.flat_map(|group| group["rules"].as_array()).flatten() {
            let named = rule["alert"]
                .as_str()
                .or(rule["record"].as_str())
                .context("a rule without a name")?;
            all.push(Query::new(
                named.to_owned(),
                rule["expr"].as_str().context("a rule without a query")?,
            )?);
        }
    }

    Ok(all)
}

fn read_panels(board: &Value, into: &mut Vec<Query>) -> Result<()> {
    for panel in board["panels"]
        .as_array()
        .context("a dashboard without panels")?
    {
        for target in panel["targets"].as_array().into_iter().flatten() {
            // Some panels of standings query the API instead of Prometheus.
            let Some(query) = target["expr"].as_str() else {
                continue;
            };

            let text = VARIABLES
                .iter()
                .fold(query.to_owned(), |text, (name, value)| {
                    text.replace(name, value)
                });
            let title = |of: &Value| of["title"].as_str().unwrap_or("?").to_owned();
            into.push(Query::new(
                format!("{} / {}", title(board), title(panel)),
                &text,
            )?);
        }
    }

    Ok(())
}
