//! `planned_load`: the load that people expect on a day, for example because of a sale.

use std::{collections::BTreeMap, sync::Arc};

use async_trait::async_trait;
use jiff::{Timestamp, civil::Date, tz::TimeZone};
use metric_sources::{Source, SourceError, SourceFactory, SourceSettings};
use scaling::{
    Measurement, MissingReason, Query,
    catalog::{Key, SourceType, ValueType},
};

/// Entry in the list of source types.
pub const PLANNED_LOAD: SourceFactory = SourceFactory {
    source_type: SourceType {
        name: "planned_load",
        setting_keys: &[Key::required("days", ValueType::Json)],
        query_keys: &[Key::optional(
            "percent",
            ValueType::Integer { min: 1, max: 100 },
        )],
        per_workload: false,
        exists_without_pods: true,
        has_pod_values: false,
    },
    create,
};

/// Expected load by day.
struct PlannedLoad(BTreeMap<Date, f64>);

fn create(settings: SourceSettings) -> Result<Arc<dyn Source>, SourceError> {
    Ok(Arc::new(PlannedLoad(settings.json("days")?)))
}

#[async_trait]
impl Source for PlannedLoad {
    async fn measure(&self, query: &Query) -> Result<Measurement, SourceError> {
        let today = Timestamp::now().to_zoned_datetime(TimeZone::UTC).date();
        let Some(load) = self.0.get(&today) else {
            return Ok(Measurement::Missing(MissingReason::Empty));
        };
        let percent: f64 = query.setting("percent").parse().unwrap_or(100.0);
        Ok(Measurement::of(load * percent / 100.0))
    }
}
