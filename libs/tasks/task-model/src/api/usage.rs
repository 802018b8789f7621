//! Messages of `GET /usage`.

use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use super::session::format_sender;
use crate::{TaskId, TaskName, TenantName};

/// What pods reserve.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Reserved {
    /// Cores.
    pub cpu: f64,
    /// Memory in GiB.
    pub gib: f64,
    /// GPUs.
    pub gpu: f64,
}

impl Reserved {
    /// Adds a multiple of another amount.
    pub fn add_times(&mut self, other: Self, factor: f64) {
        self.cpu += other.cpu * factor;
        self.gib += other.gib * factor;
        self.gpu += other.gpu * factor;
    }
}

/// What the rows of a report are divided by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum UsageColumn {
    /// Day in UTC.
    Day,
    /// Tenant.
    Tenant,
    /// Sender of the revision during which a pod was created.
    Person,
    /// Task.
    Task,
}

impl UsageColumn {
    /// All columns, in the order of tables.
    pub const ALL: [Self; 4] = [Self::Day, Self::Tenant, Self::Person, Self::Task];

    /// Returns the column with this name.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|column| column.as_str() == name)
    }

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Day => "day",
            Self::Tenant => "tenant",
            Self::Person => "person",
            Self::Task => "task",
        }
    }
}

/// Reserved resources and their cost. Has only the fields that the report is divided by.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct UsageRow {
    /// Day in UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = Date, nullable = false))]
    pub day: Option<Date>,
    /// Tenant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<TenantName>,
    /// A person, the id of a token, or `local`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// Note of that token, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_name: Option<String>,
    /// Name of the task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<TaskName>,
    /// Id of the task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_id: Option<TaskId>,
    /// CPU hours, GiB hours and GPU hours.
    pub hours: Reserved,
    /// The part of them on spot nodes.
    pub spot_hours: Reserved,
    /// Cost at today's prices. `null` if the operator has set none.
    pub cost: Option<f64>,
}

impl UsageRow {
    /// Returns the row's value in a column.
    pub fn format_cell(&self, column: UsageColumn) -> String {
        let text = match column {
            UsageColumn::Day => self.day.map(|day| day.to_string()),
            UsageColumn::Tenant => self.tenant.as_ref().map(ToString::to_string),
            UsageColumn::Person => self.person.clone(),
            UsageColumn::Task => self.task.as_ref().map(ToString::to_string),
        };
        text.unwrap_or_default()
    }

    /// Returns the row's value in a column for people, who know a token by its name.
    pub fn format_label(&self, column: UsageColumn) -> String {
        let token_name = if column == UsageColumn::Person {
            self.token_name.as_deref()
        } else {
            None
        };
        format_sender(&self.format_cell(column), token_name)
    }
}

/// What the pods of tasks have reserved.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct UsageReport {
    /// First day, in UTC.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = Date))]
    pub from: Date,
    /// Last day.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = Date))]
    pub to: Date,
    /// What the rows are divided by.
    pub by: Vec<UsageColumn>,
    /// Currency of the costs.
    pub currency: String,
    /// The rows, sorted by their columns.
    pub rows: Vec<UsageRow>,
    /// Their sum.
    pub total: UsageRow,
    /// Monthly budget, if the report is about one tenant that has one.
    pub monthly_budget: Option<u64>,
}
