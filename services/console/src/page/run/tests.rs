use pieces::{Extent, FailedPiece, Phase, ResultFile, RunStatus};

use super::{MAX_PICTURE_BYTES, RunView, find_picture_type, run_live};

fn create_status(phase: Phase, map: &str) -> RunStatus {
    let count = |cell: char| map.matches(cell).count() as u32;
    let (total, done, failed) = (map.len() as u32, count('#'), count('!'));
    RunStatus {
        phase,
        total,
        done,
        failed,
        map: map.to_owned(),
        start: 17,
        ..RunStatus::default()
    }
}

fn create_file(path: &str, bytes: u64) -> ResultFile {
    ResultFile {
        path: path.to_owned(),
        bytes,
        index: 0,
        place: Extent::default(),
    }
}

/// Asserts that the page of a run has some texts, and lacks others.
#[track_caller]
fn assert_page(status: RunStatus, present: &[&str], absent: &[&str]) {
    let page = run_live(&RunView {
        status,
        output: None,
        table: None,
        base: "/runs/key".to_owned(),
    })
    .into_string();
    for text in present {
        assert!(page.contains(text), "`{text}` is missing in {page}");
    }
    for text in absent {
        assert!(!page.contains(text), "`{text}` is in {page}");
    }
}

#[test]
fn a_run_in_progress_shows_its_time_left_and_the_pictures_of_its_pieces() {
    let files = vec![create_file("tile.png", 10)];
    let status = RunStatus {
        seconds_left: Some(42.0),
        files,
        ..create_status(Phase::Running, "#!..")
    };
    let present = [
        "<dd>1 of 4</dd>",
        "<dd>42 s</dd>",
        "max=\"4\" value=\"1\"",
        "class=\"failed\"",
        "class=\"waiting\"",
        "<image ",
    ];
    assert_page(status, &present, &["id=\"result\"", "CPU time"]);
}

#[test]
fn a_run_without_pieces_has_no_figures() {
    assert_page(
        RunStatus::default(),
        &["starting", "max=\"1\" value=\"0\""],
        &["id=\"figures\"", "id=\"result\""],
    );
}

#[test]
fn failed_pieces_are_shown_as_text_with_a_link_to_their_log() {
    let failed = FailedPiece {
        index: 1,
        label: "<b>.jpg".to_owned(),
        reason: "exit code 7".to_owned(),
        attempts: 3,
        last_lines: vec!["<script>".to_owned()],
    };
    let present = [
        "&lt;b&gt;.jpg</strong> exit code 7, after 3 attempts",
        "<pre>&lt;script&gt;</pre>",
        "/runs/key/log?piece=%231",
        "The log lists all 2 failed pieces.",
        "Outputs of the successful pieces",
    ];
    let status = RunStatus {
        failures: vec![failed],
        ..create_status(Phase::Failed, "#!!")
    };
    assert_page(status, &present, &["<script>", "Time left"]);
}

#[test]
fn one_picture_is_large_and_several_form_a_gallery() {
    let with_files = |files: Vec<ResultFile>| RunStatus {
        file_count: files.len() as u64,
        files,
        ..create_status(Phase::Done, "##")
    };
    let large = "<img class=\"result\" src=\"/runs/key/files?path=a%20%26%2Epng&amp;start=17\"";
    assert_page(
        with_files(vec![create_file("a &.png", 10), create_file("b.txt", 10)]),
        &[large],
        &["gallery"],
    );
    let two = vec![create_file("a.png", 10), create_file("b.jpg", 10)];
    assert_page(
        with_files(two),
        &["alt=\"a.png\"", "alt=\"b.jpg\"", "Download 2 files"],
        &["class=\"result\""],
    );
    assert_page(
        with_files(vec![create_file("huge.png", MAX_PICTURE_BYTES + 1)]),
        &[">huge.png</a>"],
        &["<img"],
    );
    assert_page(
        with_files(vec![]),
        &["printed nothing, and wrote no files"],
        &["Download"],
    );
}

#[test]
fn only_types_without_scripts_count_as_pictures() {
    let cases = [
        ("a.PNG", Some("image/png")),
        ("b/c.jpeg", Some("image/jpeg")),
        ("a.svg", None),
        ("a.png.html", None),
    ];
    for (path, expected) in cases {
        assert_eq!(find_picture_type(path), expected, "{path}");
    }
}
