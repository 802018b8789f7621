//! Draws the README's plot of work by replicas.

use anyhow::Result;
use plotters::prelude::*;

/// Told apart with any kind of colour vision (Okabe and Ito).
const COLORS: [RGBColor; 6] = [
    RGBColor(0, 114, 178),
    RGBColor(230, 159, 0),
    RGBColor(0, 158, 115),
    RGBColor(204, 121, 167),
    RGBColor(86, 180, 233),
    RGBColor(213, 94, 0),
];
const FONT: (&str, u32) = ("sans-serif", 17);

/// Completed work of a service.
pub struct WorkRates {
    pub service: &'static str,
    pub unit: &'static str,
    /// Numbers of replicas, from one upward, each with its work per second.
    pub by_replicas: Vec<(usize, f64)>,
}

/// Plots the work of each service as a multiple of that of one replica.
pub fn draw_work(services: &[WorkRates]) -> Result<()> {
    let path = testkit::workspace().join("docs/pictures/work-by-replicas.svg");
    let area = SVGBackend::new(&path, (640, 340)).into_drawing_area();
    area.fill(&WHITE)?;

    let factors = services.iter().flat_map(|rates| {
        rates
            .by_replicas
            .iter()
            .map(|(_, rate)| rate / rates.by_replicas[0].1)
    });
    let highest = factors.fold(5.0, f64::max).ceil();
    let mut chart = ChartBuilder::on(&area)
        .margin(15)
        .x_label_area_size(45)
        .y_label_area_size(55)
        .build_cartesian_2d(0.9..4.1, 0.0..highest)?;
    chart
        .configure_mesh()
        .x_labels(4)
        .y_labels(8)
        .x_label_formatter(&|replicas| format!("{replicas:.0}"))
        .y_label_formatter(&|factor| format!("{factor:.0} ×"))
        .x_desc("replicas")
        .y_desc("completed work")
        .label_style(FONT)
        .max_light_lines(0)
        .draw()?;

    for (rates, color) in services.iter().zip(COLORS) {
        let of_one = rates.by_replicas[0].1;
        let points: Vec<_> = rates
            .by_replicas
            .iter()
            .map(|(count, rate)| (*count as f64, rate / of_one))
            .collect();
        let label = format!("{}: {:.1} ×", rates.service, points[points.len() - 1].1);
        let style = color.filled().stroke_width(2);
        let series = chart.draw_series(LineSeries::new(points, style).point_size(3))?;
        series
            .label(label)
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 20, y)], style));
    }

    let position = SeriesLabelPosition::UpperLeft;
    chart
        .configure_series_labels()
        .label_font(FONT)
        .background_style(WHITE)
        .position(position)
        .draw()?;
    Ok(area.present()?)
}
