//! Compares what should run with what runs, for every service in every environment, without I/O.
//!
//! A [`ReportBody`] or a CDEvent becomes a [`DeploymentReport`] and enters the [`ServiceHistory`]. The cluster reports
//! each [`RunningWorkload`]. [`ReportedServices`] finds the service that a workload belongs to, and [`build_row()`]
//! compares both in one [`ServiceRow`] of the [`VersionBoard`].

pub mod api;
mod board;
pub mod cdevents;
mod clock;
mod compare_url;
mod deployed_release;
mod history;
mod image;
mod lag;
mod matching;
mod name;
mod release;
mod report;
mod rollout;
mod row;
mod summary;
mod tag;
mod version_number;

pub use board::{CellState, EnvironmentColumn, ServiceRow, VersionBoard, VersionCell};
pub use clock::BoardClock;
pub use deployed_release::DeployedRelease;
pub use history::{HistoryEntry, ReportEffect, ReportSource, ServiceHistory};
pub use image::ImageRef;
pub use lag::Lag;
pub use matching::{ReportedServices, SERVICE_LABELS};
pub use name::{InvalidName, Name};
pub use release::Release;
pub use report::{DeploymentReport, ReportBody};
pub use rollout::{
    ControllerKind, PodCounts, RolloutState, RolloutStatus, RunningTrial, RunningWorkload, Stall,
};
pub use row::{EnvironmentView, RowInput, build_row, list_unreported};
pub use summary::{KnownRelease, ServiceSummary, WantedRelease};
pub use task_model::PodFailure;
