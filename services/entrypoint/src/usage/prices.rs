//! The setting `prices`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use task_model::api::{Reserved, UsageRow};

const NAMES: [&str; 6] = [
    "cpu",
    "memory",
    "gpu",
    "spot_cpu",
    "spot_memory",
    "spot_gpu",
];
/// Highest price. Sums of such prices stay finite.
const MAX_PRICE: f64 = 1e9;

/// Prices of an hour of a core, a GiB and a GPU, on steady and on spot nodes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<String, Value>")]
pub struct Prices(BTreeMap<String, f64>);

impl TryFrom<BTreeMap<String, Value>> for Prices {
    type Error = String;

    fn try_from(given: BTreeMap<String, Value>) -> Result<Self, String> {
        let mut prices = BTreeMap::new();
        for (name, value) in given {
            if !NAMES.contains(&name.as_str()) {
                return Err(format!(
                    "`{name}` has no price; expected {}",
                    NAMES.join(", ")
                ));
            }

            let number = value
                .as_f64()
                .or_else(|| value.as_str()?.trim().parse().ok());
            let Some(price) = number.filter(|number| (0.0..=MAX_PRICE).contains(number)) else {
                return Err(format!(
                    "`{name}`: expected a number from 0 to 1000000000, such as 0.03"
                ));
            };
            prices.insert(name, price);
        }
        Ok(Self(prices))
    }
}

impl Prices {
    /// Returns true if no price is set.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the cost of a row; `None` without prices. A missing spot price is the steady one.
    pub(crate) fn compute_cost(&self, row: &UsageRow) -> Option<f64> {
        let cost = |name: &str, select: fn(&Reserved) -> f64| {
            let steady = self.0.get(name).copied().unwrap_or_default();
            let spot = self
                .0
                .get(&format!("spot_{name}"))
                .copied()
                .unwrap_or(steady);
            (select(&row.hours) - select(&row.spot_hours)).max(0.0) * steady
                + select(&row.spot_hours) * spot
        };
        (!self.is_empty())
            .then(|| cost("cpu", |r| r.cpu) + cost("memory", |r| r.gib) + cost("gpu", |r| r.gpu))
    }
}
