//! A value is always data, whatever it contains.

use std::{ffi::OsStr, os::unix::ffi::OsStrExt as _};

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

/// Names of files, in sorted order.
const NAMES: [&[u8]; 8] = [
    b"$(touch run)",
    b"*",
    b"-n",
    b"a  b",
    b"it's; touch run",
    b"line\nbreak",
    b"say \"hi\"",
    LAST_NAME,
];
/// The file system of macOS refuses names that are not UTF-8.
const LAST_NAME: &[u8] = if cfg!(target_os = "macos") {
    "ω".as_bytes()
} else {
    b"\xff\xfe"
};

/// Creates the files in the working folder. Each contains its position.
fn create_user() -> User {
    let user = User::new(PROGRAM);
    for (at, name) in NAMES.into_iter().enumerate() {
        user.write(OsStr::from_bytes(name), at.to_string());
    }
    user
}

#[test]
fn a_program_gets_each_name_as_one_argument_that_is_no_option() {
    let user = create_user();
    assert_eq!(ok(user.run("run read --each . -- cat")), "01234567");
    assert_reports(
        &user.run("run copy --each . --save copies -- cp {} {out}/{name}"),
        0,
        &["saved 8 files"],
    );
    for (at, name) in NAMES.into_iter().enumerate() {
        assert_eq!(
            user.read(user.locate("copies").join(OsStr::from_bytes(name))),
            at.to_string()
        );
    }
}

#[test]
fn a_shell_gets_each_name_unchanged_in_any_quotes() {
    let user = create_user();
    for text in [
        "cat {}",
        "cat \"{}\"",
        "cat '{}'",
        "cat < {} | cat",
        "printf %s \"$(cat {})\"",
        "cat",
    ] {
        assert_eq!(
            ok(user.run_shell("run read --each .", text)),
            "01234567",
            "{text}"
        );
    }
    assert_eq!(
        user.list(".").len(),
        NAMES.len(),
        "no name ran as a command"
    );
}

#[test]
fn a_placeholder_in_the_text_of_sh_c_is_refused_and_an_argument_after_it_works() {
    let user = create_user();
    for line in [
        "run read --each . -- sh -c",
        "run read --each . -- env bash -ec",
    ] {
        assert_reports(
            &user.run_with(line, &["cat {}"]),
            2,
            &["shell code", "--shell"],
        );
    }
    assert_eq!(
        ok(user.run_with("run read --each . -- sh -c", &["cat \"$1\"", "_", "{}"])),
        "01234567"
    );
    assert_eq!(
        user.list(".").len(),
        NAMES.len(),
        "no name ran as a command"
    );
}
