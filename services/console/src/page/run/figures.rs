//! Figures of a run: its pieces, and its workers over time.

use std::collections::BTreeMap;

use maud::{Html, html};
use pieces::{RunStatus, format::format_count};

use super::{MAX_THUMBNAIL_BYTES, RunView};
use crate::page::chart::{Line, LineChart, LineStyle};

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
    let pictures = if per_cell == 1 && !status.phase.has_ended() {
        view.list_pictures(MAX_THUMBNAIL_BYTES).collect()
    } else {
        Vec::new()
    };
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

/// Renders the number of workers over time, as steps. Of several numbers within a second, it shows the highest.
pub(super) fn render_workers(status: &RunStatus) -> Html {
    let start = status.started().as_second();
    let end = start + (status.seconds.ceil() as i64).max(1);
    let now = status.workers.last().map_or(0, |sample| sample.workers);

    let mut by_second = BTreeMap::from([(end, now)]);
    for sample in &status.workers {
        let workers = by_second
            .entry(end.min(start + sample.seconds as i64))
            .or_default();
        *workers = sample.workers.max(*workers);
    }
    let most = by_second.values().copied().max().unwrap_or_default();

    let line = Line {
        name: "workers".to_owned(),
        color: Some(0),
        style: LineStyle::Steps,
        values: by_second
            .values()
            .map(|workers| Some(f64::from(*workers)))
            .collect(),
    };
    let chart = LineChart {
        summary: &format!("Up to {}", format_count(most, "worker")),
        times: &Vec::from_iter(by_second.into_keys()),
        range: [start, end],
        lines: &[line],
        has_zero: true,
        is_reversed: false,
        shows_times: false,
        min_step: 1.0,
        format: &|workers| workers.to_string(),
    };

    html! {
        figure.chart { (chart.render()) }
        @if !status.phase.has_ended() { p.hint { "Now: " (format_count(now, "worker")) "." } }
    }
}
