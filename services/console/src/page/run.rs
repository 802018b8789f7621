//! The work of a computation: progress, pieces, workers, failures and result. Part of a task's page, and the whole page
//! of a run on this computer.

mod figures;
mod table;
#[cfg(test)]
mod tests;

use jiff::Timestamp;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pieces::{
    FailedPiece, Phase, ResultFile, RunStatus,
    format::{format_bytes, format_count, format_number, format_rate, format_seconds},
    results::SortedTable,
};

use self::figures::{render_map, render_workers};
pub use self::table::piece_table;
use super::frame::{Frame, NavigationItem};
use crate::{account::Account, time::render_age};

/// Seconds after which the page of a run in progress reloads without script.
const REFRESH: u32 = 3;
/// Maximum size of a picture in a gallery.
const MAX_THUMBNAIL_BYTES: u64 = 4 << 20;
/// Maximum size of a picture that is the only one.
const MAX_PICTURE_BYTES: u64 = 32 << 20;
/// Maximum number of pictures in a gallery.
const MAX_PICTURES: usize = 48;
/// Maximum number of runs on the overview.
pub const MAX_LISTED_RUNS: usize = 30;
/// Types that browsers show as pictures, by the ends of names. SVG is missing, because it can contain scripts.
const PICTURE_TYPES: [(&str, &str); 5] = [
    (".gif", "image/gif"),
    (".jpeg", "image/jpeg"),
    (".jpg", "image/jpeg"),
    (".png", "image/png"),
    (".webp", "image/webp"),
];

/// A run as its page shows it.
#[derive(Debug, Clone, Default)]
pub struct RunView {
    /// Progress and outcome.
    pub status: RunStatus,
    /// Beginning of the output; `None` while the run is in progress, and if it is no text.
    pub output: Option<String>,
    /// First rows of the pieces; `None` while the run is in progress, and if it is large.
    pub table: Option<SortedTable>,
    /// Path below which `output`, `files`, `table`, `pieces` and `log` are.
    pub base: String,
}

/// A run on this computer, in a list.
#[derive(Debug, Clone)]
pub struct ListedRun {
    /// Last part of its page's path.
    pub key: String,
    /// Folder in which it was started.
    pub folder: String,
    /// Progress and outcome.
    pub status: RunStatus,
}

/// Returns the media type of a file that browsers may show as a picture.
pub fn find_picture_type(path: &str) -> Option<&'static str> {
    let path = path.to_ascii_lowercase();
    PICTURE_TYPES
        .into_iter()
        .find(|(end, _)| path.ends_with(end))
        .map(|(_, media_type)| media_type)
}

impl RunView {
    /// Returns the address of a file. It changes with each start, so that an open page loads the new picture.
    fn locate_file(&self, file: &ResultFile) -> String {
        format!(
            "{}/files?path={}&start={}",
            self.base,
            utf8_percent_encode(&file.path, NON_ALPHANUMERIC),
            self.status.start
        )
    }

    fn list_pictures(&self, max_bytes: u64) -> impl Iterator<Item = &ResultFile> {
        self.status
            .files
            .iter()
            .filter(move |file| file.bytes <= max_bytes && find_picture_type(&file.path).is_some())
    }
}

fn phase_badge(phase: Phase) -> Html {
    let tone = match phase {
        Phase::Done => "good",
        Phase::Failed => "bad",
        Phase::Interrupted => "soft",
        Phase::Starting | Phase::Running | Phase::Joining => "busy",
    };
    html! { span class={ "badge " (tone) } { (phase.as_str()) } }
}

/// Renders the page of a run on this computer.
pub fn local_run(view: &RunView, folder: &str, signed_in: Option<&Account>) -> Html {
    let name = &view.status.name;
    let content = html! {
        h1 { (name) }
        p.hint { "On this computer, in " code { (folder) } ". To run it again, repeat your " code { "marea run" } " there." }
        div #live data-changes={ (view.base) "/changes" } { (run_live(view)) }
    };
    let refresh = (!view.status.phase.has_ended()).then_some(REFRESH);
    Frame {
        refresh,
        ..Frame::new(name, NavigationItem::Overview, signed_in)
    }
    .around(&content)
}

/// Renders the runs on this computer, for the overview.
pub(super) fn render_local_runs(runs: &[ListedRun], now: Timestamp) -> Html {
    html! {
        section.part #runs aria-labelledby="runs-title" {
            h2 #runs-title { "Runs on this computer" }
            ul.lines {
                @for ListedRun { key, folder, status } in runs {
                    li data-key=(key) {
                        a href={ "/runs/" (key) } { (status.name) } " " (phase_badge(status.phase)) " "
                        (format_number(status.done)) " of " (format_count(status.total, "piece")) " "
                        span.soft { (render_age(status.started(), now)) " in " (folder) }
                    }
                }
            }
            @if runs.len() >= MAX_LISTED_RUNS { p.hint { "The newest " (MAX_LISTED_RUNS) " runs." } }
        }
    }
}

/// Renders the work of a run.
pub fn run_live(view: &RunView) -> Html {
    let status = &view.status;
    let has_result = status.phase.has_ended() && (status.done > 0 || status.joined);

    html! {
        section #work aria-label="Progress" {
            p { code { (status.command) } }
            @if let Some(error) = &status.error { p.reason.bad { (error) } }
            @if let Some(waiting) = &status.waiting { p.reason.busy #waiting { (waiting) } }
            @for pieces in &status.large_pieces { p.hint { (pieces.describe()) } }
            @for note in &status.notes { p.hint { (note) } }
            @if let Some(output) = &status.error_output { p.hint { (output.describe()) } }
            progress max=(status.total.max(1)) value=(status.done) aria-label="Completed pieces" {}
            (render_facts(status))
            @if let Some(cost) = &status.cost {
                p.hint #cost { (cost.describe()) }
                @for advice in &cost.advice { p.hint { (advice) } }
            }
        }

        @if !status.running.is_empty() { (render_running(view)) }
        @if !status.failures.is_empty() || !status.conflicts.is_empty() { (render_failures(view)) }
        @if has_result { (render_result(view)) }
        @if status.total > 0 {
            (table::render_preview(view.table.as_ref(), &view.base))
            div.pair #figures {
                section { h2 { "Pieces" } (render_map(view)) }
                section { h2 { "Workers" } (render_workers(status)) }
            }
        }
    }
}

fn render_facts(status: &RunStatus) -> Html {
    html! {
        dl.facts {
            div { dt { "Run" } dd { (phase_badge(status.phase)) } }
            div { dt { "Done" } dd { (format_number(status.done)) " of " (format_number(status.total)) } }
            div { dt { "Failed" } dd.bad[status.failed > 0] { (format_number(status.failed)) } }
            div { dt { "Reused" } dd { (format_number(status.reused)) } }
            div { dt { "Duration" } dd { (format_seconds(status.seconds)) } }
            @if status.phase.has_ended() {
                div { dt { "CPU time" } dd { (format_seconds(status.cpu_seconds)) } }
                div { dt { "Largest piece" } dd { "at most " (format_bytes(status.memory_bytes.next_multiple_of(1 << 20))) } }
            } @else {
                div { dt { "Time left" } dd { (status.seconds_left.map_or("–".to_owned(), format_seconds)) } }
                div { dt { "Rate" } dd { (status.rate.map_or("–".to_owned(), format_rate)) } }
            }
        }
    }
}

fn render_running(view: &RunView) -> Html {
    html! {
        section #running {
            h2 { "Running" }
            ul.lines {
                @for piece in &view.status.running {
                    li {
                        a href={ (view.base) "/log?piece=%23" (piece.index) } { (piece.label) } " "
                        span.soft { (format_seconds(piece.seconds)) }
                        @if !piece.last_line.is_empty() { " " code { (piece.last_line) } }
                    }
                }
            }
        }
    }
}

fn render_failures(view: &RunView) -> Html {
    let status = &view.status;
    let log = |failed: &FailedPiece| match failed.label.as_str() {
        "--split" | "--requirements" => None,
        "--join" => Some(format!("{}/log?piece=join", view.base)),
        _ => Some(format!("{}/log?piece=%23{}", view.base, failed.index)),
    };

    html! {
        section #failures {
            h2 { "Failures" }
            ul.problems {
                @for failed in &status.failures {
                    li.error {
                        strong { (failed.label) } " " (failed.reason)
                        @if failed.attempts > 1 { ", after " (failed.attempts) " attempts" }
                        @if let Some(log) = log(failed) { " · " a href=(log) { "log" } }
                        @if !failed.last_lines.is_empty() { pre { (failed.last_lines.join("\n")) } }
                    }
                }
                @for conflict in &status.conflicts { li.error { strong { "Same name:" } " " (conflict) } }
            }
            @if status.failed as usize > status.failures.len() {
                p { a href={ (view.base) "/log" } { "The log lists all " (format_number(status.failed)) " failed pieces." } }
            }
        }
    }
}

fn render_result(view: &RunView) -> Html {
    let status = &view.status;
    let is_single = view.list_pictures(MAX_PICTURE_BYTES).count() == 1;

    html! {
        section #result {
            h2 { (if status.phase == Phase::Done { "Result" } else { "Outputs of the successful pieces" }) }
            div.actions {
                @if status.output_bytes > 0 {
                    a.button href={ (view.base) "/output" } { "Download the output (" (format_bytes(status.output_bytes)) ")" }
                }
                @if status.file_count > 0 {
                    a.button href={ (view.base) "/files" } { "Download " (format_count(status.file_count, "file")) " as tar" }
                }
                a.button href={ (view.base) "/log" } { "Log" }
            }
            @if status.output_bytes == 0 && status.file_count == 0 { p.soft { "The commands printed nothing, and wrote no files." } }
            @if let Some(output) = &view.output { pre tabindex="0" { code { (output) } } }
            @if is_single {
                @for file in view.list_pictures(MAX_PICTURE_BYTES) { img.result src=(view.locate_file(file)) alt=(file.path); }
            } @else {
                div.gallery {
                    @for file in view.list_pictures(MAX_THUMBNAIL_BYTES).take(MAX_PICTURES) {
                        a href=(view.locate_file(file)) { img src=(view.locate_file(file)) alt=(file.path) title=(file.path) loading="lazy"; }
                    }
                }
                @if view.list_pictures(MAX_THUMBNAIL_BYTES).count() > MAX_PICTURES { p.hint { "The first " (MAX_PICTURES) " pictures." } }
            }
            @if !status.files.is_empty() { (render_files(view)) }
        }
    }
}

fn render_files(view: &RunView) -> Html {
    let status = &view.status;
    html! {
        ul.files {
            @for file in &status.files {
                li { a href=(view.locate_file(file)) { (file.path) } " " span.soft { (format_bytes(file.bytes)) } }
            }
        }
        @if status.file_count > status.files.len() as u64 {
            p.hint { "These are the first " (status.files.len()) " files. The download has all." }
        }
    }
}
