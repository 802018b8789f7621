//! Options of the commands.

mod admin;
mod manifests;
mod scaling;
mod team;
mod versions;

pub use admin::{
    AuditLogOptions, DeadLetterCommand, ScopeName, SystemOptions, TenantCommand, TenantOptions,
    TokenCommand, WITHDRAW_ALL,
};
pub use manifests::{
    ApplyOptions, ApproveOptions, ChartOptions, CheckOptions, DiffOptions, GetOptions, PolicyName,
    PromoteOptions, RegenerateTarget, RerunOptions, RestartOptions, RevertOptions, RotateOptions,
};
pub use scaling::{CheckRulesOptions, ExplainOptions, PauseOptions, ReplayOptions, ScalingCommand};
pub use team::{
    FollowOptions, FormatName, HistoryOptions, NotifyCommand, ReceiverOptions, parse_inner_path,
};
pub use versions::{RecordOptions, VersionsCommand, VersionsOptions};
