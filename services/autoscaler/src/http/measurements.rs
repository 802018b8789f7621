//! `GET /scaling/{rule}/measurements`: values of a rule's metrics, for charts.

use axum::{Json, extract::State};
use bootstrap::{
    Caller, HttpError,
    http::{
        Path, Query,
        error_responses::{Absent, Denied, Invalid},
    },
};
use jiff::{SignedDuration, Timestamp};
use scaling::{
    Measurement,
    api::{MeasuredPoint, MeasurementSeries},
};
use task_model::access::Scope;

use super::{parameters::Period, require_scope_or_admin};
use crate::Autoscaler;

#[cfg(test)]
mod tests;

/// Maximum number of points per metric, more than a chart has pixels.
const MAX_POINTS: i32 = 1_000;

/// Get the measurements of a scaling rule
///
/// Returns up to 1,000 points per metric. If there are more measurements, each point is the highest of several.
#[utoipa::path(
    get, path = "/scaling/{rule}/measurements", tag = "scaling", operation_id = "scaling_measurements",
    params(("rule" = String, Path, description = "Name of the rule."), Period),
    responses(
        (status = 200, description = "The values by metric.", body = Vec<MeasurementSeries>),
        Invalid,
        Denied,
        Absent,
    ),
)]
pub async fn list_measurements(
    State(autoscaler): State<Autoscaler>,
    caller: Caller,
    Path(name): Path<String>,
    Query(period): Query<Period>,
) -> Result<Json<Vec<MeasurementSeries>>, HttpError> {
    require_scope_or_admin(&caller, Scope::Read)?;
    let found = autoscaler.find_rule(&caller, &name)?;
    let start = period.start()?;

    let metrics = &found.rule().definition.metrics;
    let queries: Vec<_> = metrics
        .iter()
        .filter_map(|metric| Some((metric, &metric.inputs.first()?.query)))
        .collect();
    let recording = autoscaler
        .0
        .dependencies
        .recorder
        .read_recording(start, |query| {
            queries.iter().any(|&(_, wanted)| **wanted == *query)
        })
        .await?;

    let width = Timestamp::now().duration_since(start) / MAX_POINTS;
    let series = queries.iter().map(|(metric, query)| {
        let values = recording.measurements(query).filter(|(at, _)| *at >= start);
        let name = metric.name.clone();
        let unit = metric.unit.clone();
        MeasurementSeries {
            name,
            unit,
            points: reduce_points(values, width),
        }
    });
    Ok(Json(series.collect()))
}

/// Keeps the highest value of each part of the period.
fn reduce_points(
    values: impl Iterator<Item = (Timestamp, Measurement)>,
    width: SignedDuration,
) -> Vec<MeasuredPoint> {
    let mut points = Vec::<MeasuredPoint>::new();
    for (at, measurement) in values {
        let value = if let Measurement::Value(value) = measurement {
            Some(value)
        } else {
            None
        };
        match points.last_mut() {
            Some(last) if at.duration_since(last.at) < width => {
                last.value = [last.value, value].into_iter().flatten().reduce(f64::max);
            }
            _ => points.push(MeasuredPoint { at, value }),
        }
    }
    points
}
