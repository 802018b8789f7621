//! Metrics of services that need attention.

use std::collections::HashSet;

use task_model::TenantName;
use version_board::{BoardClock, CellState, Name};

use crate::Versions;

/// Cell of a tenant's board in a state that needs attention.
type ProblemCell = (TenantName, Name, Name, CellState);

/// Remembers which gauges are 1, to set them to 0 afterwards.
#[derive(Default)]
pub struct ProblemGauges {
    shown: HashSet<ProblemCell>,
}

impl ProblemGauges {
    /// Updates all gauges.
    pub fn update(&mut self, versions: &Versions) {
        let found = versions.find_problems();
        for cell in self.shown.difference(&found) {
            set_gauge(cell, 0.0);
        }
        for cell in &found {
            set_gauge(cell, 1.0);
        }
        self.shown = found;

        let mut clock = BoardClock::new(jiff::Timestamp::now());
        for (name, observed) in versions.0.environments.read().iter() {
            let Some(observed) = observed else { continue };
            let failing = if observed.failure(&mut clock).is_some() {
                1.0
            } else {
                0.0
            };
            metrics::gauge!("versions_watch_failing", "environment" => name.to_string())
                .set(failing);
        }
    }
}

fn set_gauge((tenant, service, environment, state): &ProblemCell, value: f64) {
    let name = if *state == CellState::Failed {
        "versions_failed"
    } else {
        "versions_drifted"
    };
    let tenant = tenant.to_string();
    let service = service.to_string();
    let environment = environment.to_string();
    metrics::gauge!(name, "tenant" => tenant, "service" => service, "environment" => environment)
        .set(value);
}

impl Versions {
    fn find_problems(&self) -> HashSet<ProblemCell> {
        // Without deleted tenants, whose histories may still be stored.
        let tenants: Vec<TenantName> = self.0.owners.read().tenants().cloned().collect();
        let mut found = HashSet::new();
        for tenant in tenants {
            for row in &self.board(&tenant).board.services {
                let problems = row.cells.iter().filter(|(_, cell)| cell.state.is_problem());
                found.extend(problems.map(|(name, cell)| {
                    (tenant.clone(), row.name.clone(), name.clone(), cell.state)
                }));
            }
        }
        found
    }
}
