use super::*;

fn list_labels(values: &[f64], min_step: f64) -> String {
    Axis::fit(values.iter().copied(), min_step)
        .list_ticks()
        .into_iter()
        .map(|(_, label)| label + " ")
        .collect()
}

#[test]
fn axes_have_round_values_that_cover_all_values() {
    for (values, min_step, expected) in [
        (&[0.0, 1_337.0][..], 1.0, "0 500 1,000 1,500 "),
        (&[0.0, 2.0], 1.0, "0 1 2 "),
        (&[0.0], 1.0, "0 1 "),
        (&[-7.0, 12.0], 1.0, "−10 −5 0 5 10 15 "),
        (&[58.2, 58.9], 0.01, "58.2 58.4 58.6 58.8 59.0 "),
        (&[0.0, 0.3], 0.01, "0 0.1 0.2 0.3 "),
        (&[0.0, 48_213.0], 1.0, "0 20k 40k 60k "),
        (&[0.0, 1.4e6], 1.0, "0 0.5M 1.0M 1.5M "),
        (&[48_210.0, 48_213.0], 1.0, "48,210 48,211 48,212 48,213 "),
        (&[f64::NAN, f64::INFINITY], 1.0, "0 1 "),
    ] {
        assert_eq!(list_labels(values, min_step), expected, "{values:?}");
    }
    for values in [
        [i64::MIN as f64, i64::MAX as f64],
        [9e18, 9e18],
        [0.0, f64::MAX],
        [0.0, f64::MIN_POSITIVE],
    ] {
        assert!(
            (2..=7).contains(&Axis::fit(values, 0.01).list_ticks().len()),
            "{values:?}"
        );
    }
}

fn render_line(style: LineStyle, values: &[Option<f64>], start: i64) -> String {
    let lines = &[Line {
        name: "depth".to_owned(),
        color: Some(0),
        style,
        values: values.to_vec(),
    }];
    let times = &[0, 30, 60, 90, 120, 150, 180];
    let format = &|value: f64| value.to_string();
    LineChart {
        summary: "",
        times,
        range: [start, 180],
        lines,
        has_zero: true,
        is_reversed: false,
        shows_times: false,
        min_step: 1.0,
        format,
    }
    .render()
    .into_string()
}

#[test]
fn an_unknown_value_is_a_gap_and_not_zero() {
    let chart = render_line(
        LineStyle::Straight,
        &[
            None,
            None,
            Some(0.0),
            Some(0.0),
            Some(0.0),
            None,
            Some(30.0),
        ],
        60,
    );
    assert!(chart.contains(r#"d="M0 500L500 500M1000 0h1""#), "{chart}");
    assert!(
        chart.contains(r#"data-times="0|30|60|90|120""#)
            && chart.contains(r#"data-values="0|0|0||30""#),
        "{chart}"
    );
    assert!(
        chart.contains(">00:01 UTC<") && chart.contains(">00:03<"),
        "{chart}"
    );
}

#[test]
fn a_line_begins_at_the_edge_of_a_shorter_period() {
    let values = [900.0, 900.0, 900.0, 900.0, 0.0, 20.0, 40.0].map(Some);
    assert!(
        render_line(LineStyle::Straight, &values, 135).contains(r#"d="M0 375L333 250L1000 0""#)
    );
    assert!(render_line(LineStyle::Steps, &values, 135).contains(r#"d="M0 500H333V250H1000V0""#));
}

#[test]
fn the_slices_of_a_ring_follow_each_other() {
    let part = |amount: f64| Part {
        name: amount.to_string(),
        amount,
        value: amount.to_string(),
        color: None,
    };
    let ring = render_shares("", &[part(3.0), part(0.0), part(1.0)]).into_string();
    assert!(
        ring.contains(r#"stroke-dasharray="25.00 100" stroke-dashoffset="-75.00""#),
        "{ring}"
    );
    assert_eq!(ring.matches("<circle").count(), 2);
    assert!(
        !render_shares("", &[part(0.0)])
            .into_string()
            .contains("NaN")
    );
}
