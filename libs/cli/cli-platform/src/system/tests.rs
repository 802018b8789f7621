use cli_base::ui::ScreenSize;
use system_report::{Installation, build_report};

use super::{fit_sections, tables::build_sections};

#[test]
fn watching_fills_a_small_terminal_without_scrolling() {
    let flow = build_report(&[], Installation::default());

    for (columns, lines, is_complete) in [
        (80, 50, true),
        (80, 24, false),
        (80, 10, false),
        (40, 24, false),
    ] {
        let mut sections = build_sections(&flow);
        assert_eq!(
            fit_sections(&mut sections, ScreenSize { columns, lines }),
            is_complete
        );

        // An empty line or the note follows each section.
        let used: usize = sections
            .iter()
            .map(|section| section.count_lines(columns) + 1)
            .sum();
        assert!(
            used < lines && (is_complete || used + 3 >= lines),
            "{used} lines of {columns} × {lines}"
        );
    }
}
