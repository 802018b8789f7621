use super::{LineBuffer, MAX_LINE_BYTES, TimedLines, prefix_lines};

/// Returns the lines of a log that arrives in these parts, with a prefix.
fn read_parts(parts: &[&str]) -> String {
    let mut buffer = LineBuffer::default();
    let mut lines: Vec<u8> = parts
        .iter()
        .flat_map(|part| prefix_lines(&buffer.add(part.as_bytes()), "web: "))
        .collect();
    lines.extend(prefix_lines(&buffer.take_rest(), "web: "));
    String::from_utf8(lines).unwrap()
}

#[test]
fn blank_lines_are_kept() {
    assert_eq!(
        read_parts(&["one\n\n", "\ntwo\n"]),
        "web: one\nweb: \nweb: \nweb: two\n"
    );
}

#[test]
fn lines_that_arrive_in_parts_are_joined() {
    assert_eq!(read_parts(&["on", "e\ntw", "o"]), "web: one\nweb: two\n");
    assert_eq!(read_parts(&[]), "");
}

#[test]
fn each_state_of_a_progress_bar_has_the_prefix() {
    assert_eq!(
        read_parts(&["\r10%\r50%\r\n\r\n"]),
        "\rweb: 10%\rweb: 50%\r\nweb: \r\n"
    );
}

#[test]
fn very_long_lines_are_split() {
    let long = "x".repeat(MAX_LINE_BYTES + 1);
    assert_eq!(
        read_parts(&[&long, "end\n"]),
        format!("web: {long}\nweb: end\n")
    );
}

#[test]
fn a_log_that_is_opened_again_continues_after_the_last_line() {
    let line = |second: u8, text: &str| format!("2026-05-01T10:00:0{second}.123456789Z {text}\n");
    let mut log = TimedLines::default();
    assert_eq!(log.resume(), None);
    let (one, two, three) = (line(1, "one"), line(2, ""), line(3, "three"));
    assert_eq!(
        log.add(format!("{one}{two}{}", &three[..33]).as_bytes()),
        b"one\n\n"
    );
    assert_eq!(
        log.resume(),
        Some("2026-05-01T10:00:02.123456789Z".parse().unwrap())
    );
    assert_eq!(log.add(format!("{one}{two}{three}").as_bytes()), b"three\n");
    // A second interruption may come before any new line.
    log.resume();
    assert_eq!(log.add(one.as_bytes()), b"");
    log.resume();
    assert_eq!(log.add(format!("{two}{three}").as_bytes()), b"");
    assert_eq!(log.add(line(4, "four: 2026").as_bytes()), b"four: 2026\n");
    // Sent instead of the log after the container was removed.
    log.resume();
    assert_eq!(
        log.add(b"unable to retrieve container logs for containerd://1f2e\n"),
        b""
    );
}
