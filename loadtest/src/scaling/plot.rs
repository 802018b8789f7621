//! Draws the plots of the document, as SVG.

use anyhow::Result;
use plotters::prelude::*;

use super::{
    folder,
    observe::{SERVICES, Sample},
};

/// Width of the plots, in pixels.
const WIDTH: u32 = 900;
/// Height of a service's panel, in pixels.
const PANEL_HEIGHT: u32 = 110;
/// End of the axis for pods: one more than the maximum in the overlay.
const PODS_END: i32 = 6;
const DESIRED: RGBColor = RGBColor(31, 119, 180);
const READY: RGBColor = RGBColor(255, 127, 14);

/// Plots requested and ready replicas over time, with one panel per service.
pub fn replicas(name: &str, samples: &[Sample]) -> Result<()> {
    let path = folder()?.join(name);
    let rows = u32::try_from(SERVICES.len())?;
    let area = SVGBackend::new(&path, (WIDTH, PANEL_HEIGHT * rows + 30)).into_drawing_area();
    area.fill(&WHITE)?;

    let (legend, panels) = area.split_vertically(30);
    let style = ("sans-serif", 14).into_font();
    legend.draw_text(
        "requested by the autoscaler",
        &style.clone().color(&DESIRED),
        (60, 8),
    )?;
    legend.draw_text("ready processes", &style.color(&READY), (260, 8))?;
    legend.draw_text(
        "(seconds)",
        &("sans-serif", 14).into_font().color(&BLACK),
        (800, 8),
    )?;

    let end = samples.last().map_or(1.0, |sample| sample.at);
    for (service, panel) in SERVICES
        .iter()
        .zip(panels.split_evenly((SERVICES.len(), 1)))
    {
        let mut chart = ChartBuilder::on(&panel)
            .caption(service, ("sans-serif", 14))
            .margin_right(15)
            .set_label_area_size(LabelAreaPosition::Left, 40)
            .set_label_area_size(LabelAreaPosition::Bottom, 18)
            .build_cartesian_2d(0.0..end, 0..PODS_END)?;
        chart
            .configure_mesh()
            .y_labels(4)
            .light_line_style(WHITE)
            .draw()?;

        let of = |sample: &Sample| sample.services[*service];
        let ready = samples
            .iter()
            .map(|s| (s.at, i32::try_from(of(s).ready).unwrap_or(PODS_END)));
        chart.draw_series(LineSeries::new(ready, READY.stroke_width(2)))?;
        let desired = samples.iter().map(|s| (s.at, of(s).desired));
        chart.draw_series(LineSeries::new(desired, DESIRED.stroke_width(2)))?;
    }

    area.present()?;
    Ok(())
}

/// Named line of a plot.
pub struct Line {
    pub name: String,
    pub points: Vec<(f64, f64)>,
}

/// Plots lines over the number of users. All steps have the same width.
pub fn lines(name: &str, caption: &str, users: &[u32], lines: &[Line]) -> Result<()> {
    let path = folder()?.join(name);
    let area = SVGBackend::new(&path, (WIDTH, 360)).into_drawing_area();
    area.fill(&WHITE)?;

    let values = lines
        .iter()
        .flat_map(|line| &line.points)
        .map(|(_, value)| *value);
    let end = values.fold(1.0, f64::max) * 1.1;
    let last = users.len().saturating_sub(1) as f64;

    let mut chart = ChartBuilder::on(&area)
        .caption(caption, ("sans-serif", 16))
        .margin(15)
        .set_label_area_size(LabelAreaPosition::Left, 60)
        .set_label_area_size(LabelAreaPosition::Bottom, 35)
        .build_cartesian_2d(-0.1..last + 0.1, 0.0..end)?;
    chart
        .configure_mesh()
        .x_labels(users.len() * 2)
        .x_label_formatter(&|x: &f64| format_users(users, *x))
        .x_desc("users")
        .light_line_style(WHITE)
        .draw()?;

    for (number, line) in lines.iter().enumerate() {
        let color = Palette99::pick(number).to_rgba();
        let series = chart.draw_series(
            LineSeries::new(line.points.iter().copied(), color.stroke_width(2)).point_size(3),
        )?;
        series
            .label(&line.name)
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], color.stroke_width(2)));
    }

    chart
        .configure_series_labels()
        .border_style(BLACK)
        .background_style(WHITE)
        .position(SeriesLabelPosition::UpperLeft)
        .draw()?;
    area.present()?;
    Ok(())
}

/// Returns the number of users of the step at `x`, or an empty label between two steps.
fn format_users(users: &[u32], x: f64) -> String {
    let is_at_step = (x - x.round()).abs() < 0.01 && x > -0.05;
    if !is_at_step {
        return String::new();
    }
    let step = users.get(x.round().max(0.0) as usize);
    step.map_or(String::new(), ToString::to_string)
}
