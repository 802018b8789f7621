use super::*;

#[test]
fn large_standings_are_updated_less_often_than_small_ones() {
    let micros = Duration::from_micros;
    assert_eq!(
        [pause_after(micros(50), 1), pause_after(micros(2_000), 1)],
        [CHECK_PAUSE; 2]
    );
    for (took, parts) in [(micros(10_000), 1), (micros(40_000), 1), (micros(500), 100)] {
        let (work, rest) = (took * parts, pause_after(took, parts));
        assert!(
            work * 10 < rest + work && rest < Duration::from_secs(1),
            "{took:?} {rest:?}"
        );
    }
    assert_eq!(pause_after(Duration::from_secs(60), 1), MAX_PAUSE);
    assert_eq!(pause_after(Duration::from_secs(60), 256), MAX_SHARED_PAUSE);
}
