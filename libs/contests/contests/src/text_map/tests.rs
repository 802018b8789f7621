use std::collections::{BTreeMap, BTreeSet};

use super::TextMap;
use crate::generate::random::Random;

#[test]
fn a_map_and_its_snapshots_behave_like_those_of_the_standard_library() {
    let mut random = Random::new(103);
    let mut map = TextMap::default();
    let mut model = BTreeMap::new();

    // The map grows to three levels, changes little, and then becomes empty.
    for (changes, removals) in [
        (50, 0),
        (9_000, 0),
        (3, 5),
        (9_000, 5),
        (0, 0),
        (50_000, 10),
    ] {
        let (snapshot, earlier) = (map.clone(), model.clone());
        for _ in 0..changes {
            let key = format!("ñ{}", random.below(8_000));
            if random.below(10) < removals {
                map.remove(&key);
                model.remove(&key);
            } else {
                let value = random.below(3);
                map.insert(&key, value);
                model.insert(key, value);
            }
        }

        let skipped = model.len() / 3;
        let entries = model.iter().map(|(key, value)| (key.as_str(), value));
        assert!(map.iter_from(skipped).eq(entries.skip(skipped)));
        for (position, (key, value)) in model.iter().enumerate() {
            assert_eq!(
                (map.count_before(key), map.get(key)),
                (position, Some(value))
            );
        }

        let keys = BTreeSet::from_iter(earlier.keys().chain(model.keys()));
        let pairs = keys
            .into_iter()
            .map(|key| (key.as_str(), earlier.get(key), model.get(key)));
        let differing = pairs.filter(|(_, old, new)| old != new);
        assert!(snapshot.list_changes(&map).eq(differing));
    }
}
