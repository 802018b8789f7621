use proptest::prelude::*;

use super::*;

#[test]
fn times_are_read_and_shown_as_people_write_them() {
    for (text, units) in [
        ("24:43", 1_483_000),
        ("1:07:45", 4_065_000),
        ("58.31", 58_310),
        ("1:23.456", 83_456),
    ] {
        assert_eq!(
            (parse(text, 3), format(units, 3)),
            (Some(units), text.to_owned())
        );
    }
    for (text, shown) in [
        ("75:30", "1:15:30"),
        ("00:58,3", "58.30"),
        ("0:00:07", "7.00"),
        ("90", "1:30"),
    ] {
        assert_eq!(
            parse(text, 3).map(|units| format(units, 3)).as_deref(),
            Some(shown)
        );
    }
    assert_eq!(format(58, 0), "0:58");
}

#[test]
fn a_text_that_is_no_time_is_refused() {
    for text in [
        "",
        "DNF",
        "1:60",
        "1:7",
        "1:60:00",
        "1:00:00:00",
        "-5",
        "+5",
        "1:",
        ":30",
        "1.",
        "1.2.3",
        "1.2345",
    ] {
        assert_eq!(parse(text, 3), None, "{text}");
    }
    assert_eq!(parse("99999999999999999:00:00", 3), None);
}

proptest! {
    #[test]
    fn every_shown_time_reads_as_itself(units in 0..1_000_000_000_i64, decimals in 0..=6_u8) {
        prop_assert_eq!(parse(&format(units, decimals), decimals), Some(units));
    }
}
