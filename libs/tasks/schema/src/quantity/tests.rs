use super::*;

#[test]
fn quantities_compare_across_suffixes() {
    let quantity = |t: &str| Quantity::parse(t).unwrap_or_else(|| panic!("{t}"));
    assert!(
        quantity("100m") < quantity("1")
            && quantity(".5") == quantity("500m")
            && quantity("1Gi") > quantity("1G")
            && quantity("1e3") == quantity("1k")
    );
    assert!(
        quantity("-1").is_negative()
            && quantity("0").is_zero()
            && quantity("1E") == quantity("1e18")
            && quantity("5.") == quantity("5")
    );
    assert!(
        !quantity("1.5").is_whole()
            && quantity("1Ki").is_whole()
            && quantity("+1") == quantity("1")
    );
}

#[test]
fn texts_that_are_no_quantities_are_refused() {
    for text in [
        "", "-", "1 Gi", "1gb", "Gi", "1KI", "1..2", "--5", ".", "1e", "0x1", "1e999", "one",
        "1,5", "x", "1x", "NaN", "inf",
    ] {
        assert_eq!(Quantity::parse(text), None, "{text}");
    }
}

#[test]
fn quantities_are_written_as_by_the_api_server() {
    for (given, expected) in [
        ("1000m", "1"),
        ("0.5", "500m"),
        ("-0.5", "-500m"),
        ("2", "2"),
        ("1024Mi", "1Gi"),
        ("1.5Gi", "1.5Gi"),
        ("100000", "100k"),
        ("1e3", "1k"),
        ("0", "0"),
    ] {
        assert_eq!(canonical_text(given).as_deref(), Some(expected), "{given}");
    }
    assert_eq!(canonical_text("no quantity"), None);
}

#[test]
fn quantities_are_converted_to_their_unit() {
    let quantities = [
        ("250m", 0.25),
        ("2", 2.0),
        ("1500000n", 0.0015),
        ("1.5Gi", 1_610_612_736.0),
        ("1e3", 1000.0),
        ("2E", 2e18),
    ];
    for (text, expected) in quantities {
        let number = Quantity::parse(text).unwrap().to_f64();
        assert!(
            (number - expected).abs() <= expected * 1e-12,
            "{text}: {number}"
        );
    }
}

#[test]
fn quantities_are_rounded_away_from_zero_to_thousandths() {
    for (given, expected) in [
        ("100.1m", "101m"),
        ("100m", "100m"),
        ("1n", "1m"),
        ("-0.1m", "-1m"),
        ("0", "0"),
    ] {
        assert_eq!(
            Quantity::parse(given).map(Quantity::round_up_to_milli),
            Quantity::parse(expected),
            "{given}"
        );
    }
}
