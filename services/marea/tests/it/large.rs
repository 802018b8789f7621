//! Tasks with many objects, and objects with long texts.

use std::fs;

use crate::program::{Up, folder, ok};

fn up() -> (tempfile::TempDir, Up) {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    (dir, up)
}

fn config_maps(n: usize) -> String {
    (0..n)
        .map(|i| format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: c{i}}}\n"))
        .collect()
}

fn deployment(name: &str, image: &str) -> String {
    format!(
        "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}}}\nspec:\n  selector: {{matchLabels: {{a: {name}}}}}\n  \
         template:\n    metadata: {{labels: {{a: {name}}}}}\n    spec: {{containers: [{{name: c, image: '{image}'}}]}}\n"
    )
}

#[test]
fn a_task_with_500_objects_is_summarized_in_a_few_lines() {
    let (_dir, up) = up();
    let web = (0..100)
        .map(|i| deployment(&format!("web-{i}"), "nginx:1.29"))
        .collect::<String>();
    let (_files, path) = folder("large", &(config_maps(400) + &web));
    let output = ok(up.run(&["apply", "-f", &path, "--wait"]));
    assert!(
        output.contains("DONE") && output.contains("500 of 500 objects healthy"),
        "{output}"
    );
    assert!(
        output.lines().count() < 20 && output.lines().all(|line| line.chars().count() < 260),
        "{output}"
    );
    let status = ok(up.run(&["status", "large"]));
    assert!(status.lines().count() < 20, "{status}");
    assert!(
        status.contains("ConfigMap") && status.contains("400") && status.contains("-o wide"),
        "{status}"
    );
    assert!(
        ok(up.run(&["status", "large", "-o", "wide"]))
            .lines()
            .count()
            > 500
    );
}

#[test]
fn a_diff_shows_only_the_changed_line_of_a_long_text() {
    let (_dir, up) = up();
    let text = |unit: &str| {
        let line = |n| {
            if n == 9_000 {
                format!("    \"unit\": \"{unit}\"\n")
            } else {
                format!("    line {n}\n")
            }
        };
        let lines = (0..15_000).map(line).collect::<String>();
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: board}}\ndata:\n  board.json: |\n{lines}"
        )
    };
    let (files, path) = folder("board", &text("ms"));
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    fs::write(files.path().join("board/app.yaml"), text("s")).expect("written");
    let diff = ok(up.run(&["diff", "-f", &path]));
    assert!(
        diff.contains("-\"unit\": \"ms\"")
            && diff.contains("+\"unit\": \"s\"")
            && diff.len() < 1_000,
        "{diff}"
    );
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    let diff = ok(up.run(&["diff", "--name", "board", "--revision", "1"]));
    assert!(
        diff.contains("-    \"unit\": \"ms\"") && diff.len() < 1_000,
        "{diff}"
    );
}

#[test]
fn a_file_that_cannot_be_read_as_text_never_deletes_its_objects() {
    let (_dir, up) = up();
    let (files, path) = folder("shop", &config_maps(2));
    let other = files.path().join("shop/other.yaml");
    fs::write(
        &other,
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: other}\ndata: {city: Le\u{f3}n}\n",
    )
    .expect("written");
    ok(up.run(&["apply", "-f", &path, "--wait"]));
    // The same file, saved in Windows-1252.
    fs::write(
        &other,
        b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: other}\ndata: {city: Le\xf3n}\n",
    )
    .expect("written");
    for command in [&["apply", "--no-check", "--wait"][..], &["diff"]] {
        let refused = up.run(&[command, &["-f", &path]].concat());
        assert_eq!(refused.code, 1, "{command:?}");
        assert!(
            refused
                .err
                .contains("other.yaml:4:16: error: the byte 0xF3 is not UTF-8"),
            "{}",
            refused.err
        );
    }
    assert!(ok(up.run(&["status", "shop"])).contains("ConfigMap/other"));
}
