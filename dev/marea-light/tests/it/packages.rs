//! `--requirements` and the inline metadata of scripts, with the real uv.

use testkit_base::{
    programs::{cache_folder, find_programs},
    user::{User, assert_reports},
};

use crate::PROGRAM;

const SCRIPT: &str = "import sys, xxhash\nprint(xxhash.xxh32_hexdigest(sys.argv[1]))\n";
const HASHES: &str = "b6ecc8b2\n0c436334\n";

/// Returns a user whose uv finds only the package `xxhash`.
fn create_user() -> Option<User> {
    let [uv] = find_programs(["uv"])?;
    let mut user = User::new(PROGRAM);
    let settings = format!(
        "no-index = true\nno-cache = true\nfind-links = [{:?}]\n",
        cache_folder().join("wheels")
    );
    user.write("../uv.toml", settings);
    user.variables = vec![
        ("PATH", format!("/usr/bin:/bin:{}", uv.parent()?.display())),
        (
            "UV_CONFIG_FILE",
            user.locate("../uv.toml").display().to_string(),
        ),
    ];
    Some(user)
}

#[test]
#[ignore = "servers"]
fn packages_are_installed_once_and_count_for_reuse() {
    let Some(user) = create_user() else { return };
    user.write("hash.py", SCRIPT);
    let run = |requirements: &str| {
        user.write("r.txt", requirements);
        user.run("run hashes --range 1..2 --requirements r.txt -- python3 hash.py")
    };
    let ran = run("xxhash\n");
    assert_reports(&ran, 0, &["installing the packages"]);
    assert_eq!(ran.out, HASHES);
    let ran = run("# for hashes\r\nxxhash\r\n");
    assert_reports(&ran, 0, &["2 reused"]);
    assert!(!ran.err.contains("installing"), "{}", ran.err);
    assert_reports(
        &run("xxhash>=3\n"),
        0,
        &["because the list of packages has changed", "0 reused"],
    );

    let ran = run("absent\n");
    assert_eq!(
        ran.err.matches("the packages cannot be installed").count(),
        1,
        "{}",
        ran.err
    );
    assert_ne!(ran.code, 0);
    assert_reports(&run("xxhash>=3\n"), 0, &["2 reused"]);
}

#[test]
#[ignore = "servers"]
fn a_script_names_its_packages_itself() {
    let Some(mut user) = create_user() else {
        return;
    };
    user.write_program(
        "hash.py",
        format!(
            "#!/usr/bin/env python3\n# /// script\n# dependencies = ['xxhash']\n# ///\n{SCRIPT}"
        ),
    );
    for command in ["python3 hash.py", "./hash.py"] {
        assert_eq!(
            user.run(&format!("run hashes --range 1..2 -- {command}"))
                .out,
            HASHES
        );
    }
    assert_reports(
        &user.run("run fixed --range 1..1 -- /usr/bin/python3 hash.py"),
        1,
        &["which lacks the packages"],
    );
    user.variables[0].1 = "/usr/bin:/bin".to_owned();
    assert_reports(
        &user.run("run bare --range 1..1 -- python3 hash.py"),
        1,
        &["because uv is missing"],
    );
}

#[test]
#[ignore = "servers"]
fn the_settings_and_the_lock_file_of_a_script_count_and_those_of_a_project_do_not() {
    let Some(mut user) = create_user() else {
        return;
    };
    // uv reads the settings of a project only without a file of its own.
    user.variables[1] = ("UV_NO_CACHE", "1".to_owned());
    user.variables.push((
        "UV_FIND_LINKS",
        cache_folder().join("wheels").display().to_string(),
    ));
    user.write(
        "pyproject.toml",
        "[tool.uv]\nconstraint-dependencies = ['xxhash<1']\n",
    );
    let run = |settings: &str| {
        let metadata = format!(
            "# /// script\n# dependencies = ['xxhash']\n# [tool.uv]\n# no-index = true\n# {settings}\n# ///"
        );
        user.write("hash.py", format!("{metadata}\n{SCRIPT}"));
        user.run("run hashes --range 1..2 -- python3 hash.py")
    };
    let ran = run("compile-bytecode = true");
    assert_reports(
        &ran,
        0,
        &[
            "the settings for uv in pyproject.toml do not apply",
            "ignores `compile-bytecode`",
        ],
    );
    assert_eq!(ran.out, HASHES);
    assert_reports(
        &run("constraint-dependencies = ['xxhash<2']"),
        2,
        &["cannot be installed", "xxhash<2"],
    );

    let lock = |version| {
        user.write(
            "hash.py.lock",
            format!("[[package]]\nname = 'xxhash'\nversion = '{version}'\n"),
        )
    };
    lock("2.0.2");
    assert_reports(&run(""), 2, &["xxhash==2.0.2", "uv lock --script"]);
    lock("3.5.0");
    assert_eq!(run("").out, HASHES);
}
