use super::*;

fn render(values: &[Option<f64>]) -> String {
    Chart { title: "Depth", times: &[0, 30, 60, 90, 120, 150, 180], lines: &[(LineKind::Main, values)] }.render().0
}

#[test]
fn an_unknown_value_is_a_gap_and_not_zero() {
    let chart = render(&[None, None, Some(0.0), Some(0.0), Some(0.0), None, Some(35.0)]);
    assert!(chart.contains(r#"d="M0 100L500 100M1000 13""#), "{chart}");
    assert!(chart.contains("2 min ago") && chart.contains(">40<"), "{chart}");
    assert_eq!(render(&[None; 7]), r#"<p class="unknown">Depth: unknown</p>"#);
}
