//! The parts that check and store commands. The module `submit` creates the first command of a task with them, and
//! `next_command` all later ones.

use std::sync::Arc;

use bootstrap::{ApplierClient, Context};

use crate::{command::CommandSender, quota::TaskQuotas, usage::Budgets};

/// Creates and changes tasks within the limits of their tenants.
pub struct TaskWriter {
    /// Records, states and broker.
    pub context: Context,
    /// Client for dry runs and secrets.
    pub applier: ApplierClient,
    /// Sender of the checked commands.
    pub commands: CommandSender,
    /// Limits on the number of tasks.
    pub quotas: Arc<TaskQuotas>,
    /// Limits on the monthly cost.
    pub budgets: Budgets,
}
