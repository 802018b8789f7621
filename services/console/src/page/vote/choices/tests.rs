use contests::{
    gate::ContestState,
    standings::{Counts, StandingsFilter, StandingsStatus},
};

use super::*;

#[test]
fn free_texts_offer_what_others_have_chosen_and_listed_values_are_not_repeated() {
    let definition = contests::samples::bands();
    let counters = [
        ("bands/b", 2),
        ("bands/a", 1),
        ("albums/b/x", 2),
        ("albums/a/x", 1),
        ("albums/c/", 1),
    ];
    let counters = counters
        .iter()
        .map(|(name, value)| (name.replace('/', "\u{1f}"), *value))
        .collect();
    let status = StandingsStatus {
        settled: true,
        version: 1,
        ..StandingsStatus::new(ContestState::Open)
    };
    let counts = Counts {
        counters,
        ..Counts::default()
    };
    let standings = Standings::rank(&definition, &counts, status, StandingsFilter::default());
    let choices = collect_choices(&definition, &standings);
    assert_eq!(choices["name"], ["b", "a", "c"]);
    assert_eq!(choices["album"], ["x"]);
    assert_eq!(choices.len(), 2, "years and ranks are numbers");
}
