//! Figures of a run: its pieces, and its workers over time.

use std::fmt::Write as _;

use maud::{Html, html};
use pieces::{
    RunStatus,
    format::{format_count, format_seconds},
};

use super::{MAX_THUMBNAIL_BYTES, RunView};

/// Width and height of the figure with the workers, in its own units.
const PLOT: (f64, f64) = (100.0, 40.0);

/// Renders one square per piece or group of pieces. While the run is in progress, a square shows the picture of its
/// piece.
pub(super) fn render_map(view: &RunView) -> Html {
    let status = &view.status;
    let cells = status.map.len().max(1);
    // A few pieces form one row, and more a figure of 4 by 3, like most pictures.
    let columns = if cells <= 12 {
        12
    } else {
        (cells as f64 * 4.0 / 3.0).sqrt().round() as usize
    };
    let per_cell = status.total.div_ceil(cells as u32);
    let pictures = view
        .list_pictures(MAX_THUMBNAIL_BYTES)
        .filter(|_| per_cell == 1 && !status.phase.has_ended());
    let class = |cell| match cell {
        '#' => "done",
        '+' => "partly",
        '!' => "failed",
        _ => "waiting",
    };
    html! {
        svg.pieces viewBox={ "0 0 " (columns) " " (cells.div_ceil(columns)) } role="img" aria-label=(status.describe_counts()) {
            @for (at, cell) in status.map.chars().enumerate() {
                rect class=(class(cell)) x=(at % columns) y=(at / columns) width="1" height="1" {}
            }
            @for (at, _) in status.map.match_indices('!') {
                path d={ "M" (at % columns) ".3 " (at / columns) ".3l.4 .4m0-.4l-.4 .4" } {}
            }
            @for file in pictures {
                @let at = file.index as usize;
                image data-key=(file.path) href=(view.locate_file(file)) x=(at % columns) y=(at / columns) width="1" height="1"
                    preserveAspectRatio="xMidYMid slice" {}
            }
        }
        p.hint { "One square per " @if per_cell > 1 { (format_count(per_cell, "piece")) } @else { "piece" } ", in their order." }
    }
}

/// Renders the number of workers over time, as steps.
pub(super) fn render_workers(status: &RunStatus) -> Html {
    let most = status
        .workers
        .iter()
        .map(|sample| sample.workers)
        .max()
        .unwrap_or_default()
        .max(1);
    let (width, height) = PLOT;
    let mut steps = format!("M0 {height}");
    for sample in &status.workers {
        let x = width * sample.seconds / status.seconds.max(f64::EPSILON);
        let _ = write!(
            steps,
            "H{:.2}V{:.2}",
            x.min(width),
            height * (1.0 - f64::from(sample.workers) / f64::from(most))
        );
    }
    let now = format_count(
        status.workers.last().map_or(0, |sample| sample.workers),
        "worker",
    );
    html! {
        div.plot {
            span.high { (most) }
            span.low { "0" }
            svg viewBox={ "0 -1 " (width) " " (height + 2.0) } preserveAspectRatio="none" role="img"
                aria-label={ "Up to " (format_count(most, "worker")) } { path d={ (steps) "H" (width) } {} }
            div.times { span { "start" } span { (format_seconds(status.seconds)) } }
        }
        @if !status.phase.has_ended() { p.hint { "Now: " (now) "." } }
    }
}
