use proptest::prelude::*;

use super::*;

#[test]
fn a_point_and_a_comma_mean_the_same() {
    for (text, units) in [
        ("12.5", 1250),
        ("12,5", 1250),
        ("-0.05", -5),
        (",5", 50),
        ("7", 700),
        ("7.2500", 725),
    ] {
        assert_eq!(parse(text, 2), Some(units), "{text}");
    }
}

#[test]
fn nothing_is_rounded_or_guessed() {
    for text in [
        "12.505",
        "12.000",
        "1,500",
        "1.000,5",
        "1e3",
        "",
        "-",
        ".",
        "+1",
        "1 000",
        "99999999999999999999",
    ] {
        assert_eq!(parse(text, 2), None, "{text}");
    }
    assert_eq!(parse("12,000", 3), Some(12_000));
    assert_eq!(from_float(0.1 + 0.2, 2), None);
}

proptest! {
    #[test]
    fn every_value_of_a_field_survives_text_and_json(units in -1_000_000_000_000_i64..=1_000_000_000_000, decimals in 0..=MAX_DECIMALS) {
        prop_assert_eq!(parse(&format(units, decimals), decimals), Some(units));
        let number: f64 = serde_json::from_str(&to_json(units, decimals).to_string()).unwrap();
        prop_assert_eq!(from_float(number, decimals), Some(units));
    }
}

#[test]
fn separators_of_thousands_are_read_only_where_they_can_mean_nothing_else() {
    for (text, units) in [
        ("1,200.5", 120_050),
        ("-1.200,5", -120_050),
        ("1,200,300", 120_030_000),
        ("1 200", 120_000),
    ] {
        assert_eq!(parse_typed(text, 2), Some(units), "{text}");
    }
    assert_eq!(
        [parse_typed("1'200", 0), parse_typed("1.200.300", 0)],
        [Some(1_200), Some(1_200_300)]
    );
    for text in [
        "1,200",
        "12,00.5",
        "1,200.5.1",
        "0,200.5",
        "1 2",
        "192.168.1.1",
        "1,200.555",
        "1-200",
        ",200.5",
    ] {
        assert_eq!(parse_typed(text, 2), None, "{text}");
    }
}

#[test]
fn exponents_and_long_fractions_are_rounded_to_the_nearest_unit() {
    let exact = |units| {
        Some(Rounded {
            units,
            is_exact: true,
        })
    };
    let near = |units| {
        Some(Rounded {
            units,
            is_exact: false,
        })
    };
    assert_eq!(
        ["1.5e-1", "1e+05", "2.50"].map(|text| round(text, 2)),
        [15, 10_000_000, 250].map(exact)
    );
    assert_eq!(
        ["4.333333333", "-0.005", "1e-9", "9,999"].map(|text| round(text, 2)),
        [433, -1, 0, 1_000].map(near)
    );
    assert_eq!(
        ["", "e5", "1e", "1e999", "1e300", "NaN", "1.2.3"].map(|text| round(text, 2)),
        [None; 7]
    );
    assert_eq!(round(&format!("{}e324", "1".repeat(70_000)), 2), None);
    assert_eq!(
        ["1,200", "1,200,300", "1,2"].map(|text| parse_rounded(text, 1)),
        [None, Some(12_003_000), Some(12)]
    );
    assert!(is_missing_mark("\\N") && is_missing_mark("dnf") && !is_missing_mark(""));
    assert_eq!(
        [
            parse_typed("1.5e-1", 2),
            parse_typed("1.5e-2", 2),
            parse_typed("1e+05", 0)
        ],
        [Some(15), None, None]
    );
}

#[test]
fn halves_and_quarters_are_decimals() {
    assert_eq!(
        ["4½", "4 ½", "½", "-1¼", "4.1½"].map(|text| parse_typed(text, 2)),
        [Some(450), Some(450), Some(50), Some(-125), None]
    );
    assert_eq!(parse_typed("4½", 0), None);
}

#[test]
fn only_the_named_unit_is_removed() {
    for (text, unit, rest) in [
        ("6.01 m", "m", "6.01"),
        ("45%", "%", "45"),
        ("-$1,200.50", "$", "-1,200.50"),
        ("R$ -5", "R$", "-5"),
        ("$.50", "$", ".50"),
        ("9,50\u{a0}€", "€", "9,50"),
        ("1½ Pts.", "pt", "1½"),
        ("512 cm", "m", "512 cm"),
        ("512 ms", "m", "512 ms"),
        ("€5", "$", "€5"),
        ("m 5", "m", "m 5"),
    ] {
        assert_eq!(remove_unit(text, Some(unit)), rest);
    }
    assert_eq!(remove_unit("45%", None), "45%");
}
