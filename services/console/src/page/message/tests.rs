use super::*;

#[test]
fn parts_between_backticks_are_code() {
    let render = |text| render_message(text).into_string();
    assert_eq!(
        render("no task `a<b`: see `list`"),
        "no task <code>a&lt;b</code>: see <code>list</code>"
    );
    assert_eq!(render("`kind` is missing"), "<code>kind</code> is missing");
    assert_eq!(render("a cut `mess"), "a cut `mess");
    assert_eq!(
        render("run `marea up --kube-context NAME`"),
        "run <code class=\"unbroken\">marea up --kube-context NAME</code>"
    );
}
