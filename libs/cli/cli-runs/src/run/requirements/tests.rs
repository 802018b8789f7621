use super::*;

fn read_files(files: &[(&str, &[u8])]) -> Result<String, String> {
    let folder = tempfile::tempdir().unwrap();
    files
        .iter()
        .for_each(|(name, content)| std::fs::write(folder.path().join(name), content).unwrap());
    let mut text = String::new();
    add_file(&folder.path().join(files[0].0), 0, &mut text).map(|()| text)
}

#[test]
fn a_file_as_people_save_it_reads_like_a_clean_one() {
    let clean = "numpy==2.1 --hash=sha256:ab\nsix\n";
    let windows = "\u{feff}# tools\r\nnumpy==2.1 \\\r\n    --hash=sha256:ab\r\n\r\nsix  # old\r\n";
    let utf16: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for content in [
        clean.as_bytes(),
        windows.as_bytes(),
        &utf16,
        clean.replace('\n', "\r").as_bytes(),
    ] {
        assert_eq!(read_files(&[("r.txt", content)]).unwrap(), clean);
    }
    let remote = "--index-url https://example.org/simple\nlab @ git+https://example.org/lab.git\nsix; os_name == 'a/b'\n";
    assert_eq!(read_files(&[("r.txt", remote.as_bytes())]).unwrap(), remote);
    assert_eq!(
        read_files(&[("r.txt", b"-r base.txt\nsix"), ("base.txt", b"numpy")]).unwrap(),
        "numpy\nsix\n"
    );
}

#[test]
fn lines_that_depend_on_other_files_are_refused() {
    let cases: [(&[u8], &str); 8] = [
        (b"-r r.txt", "includes itself"),
        (b"-r gone.txt", "cannot read"),
        (b"-c pins.txt", "constraints"),
        (b"--find-links wheels", "on this computer"),
        (b"libs/lab", "on this computer"),
        (b"lab-1.0-py3-none-any.whl", "on this computer"),
        (b"-e .", "on this computer"),
        (b"lab @ file:///src/lab", "on this computer"),
    ];
    for (content, expected) in cases {
        let error = read_files(&[("r.txt", content)]).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn the_metadata_of_a_script_names_its_packages_and_its_python() {
    let script = "#!/usr/bin/env python3\n# /// script\n# requires-python = '>=3.11'\n# dependencies = [\n#   'rich<14',\n# ]\n#\n# ///\n";
    for script in [script.to_owned(), script.replace('\n', "\r\n")] {
        assert_eq!(
            read_metadata(&script).unwrap().text,
            "# requires-python: >=3.11\nrich<14\n"
        );
    }
    assert_eq!(read_metadata("print(1)\n").unwrap().text, "");
    assert_eq!(
        read_metadata("# /// script\n# requires-python = '>=3'\n# dependencies = []\n# ///\n")
            .unwrap()
            .text,
        ""
    );
    assert!(
        read_metadata("# /// script\n# dependencies = ['a']\nprint(1)\n")
            .unwrap_err()
            .contains("no end")
    );
    assert!(
        read_metadata("# /// script\n# dependencies = 'a'\n# ///\n")
            .unwrap_err()
            .contains("a list of texts")
    );
}

#[test]
fn the_settings_of_a_script_reach_uv_or_are_named_as_ignored() {
    let settings = "exclude-newer = 2020-06-01T00:00:00Z\nexclude-newer-package = {six = '2019-01-01'}\nfind-links = ['wheels']\n\
        index-url = 'https://example.org/simple'\nmanaged = true\nno-build = true\noverride-dependencies = ['idna<3']";
    let script = format!(
        "# /// script\n# dependencies = ['six']\n# [tool.uv]\n# {}\n# ///\n",
        settings.replace('\n', "\n# ")
    );
    let packages = read_metadata(&script).unwrap();
    let expected = "six\n# uv: --exclude-newer=2020-06-01T00:00:00Z\n# uv: --exclude-newer-package=six=2019-01-01\n\
        --index-url https://example.org/simple\n# uv: --no-build\n# override: idna<3\n";
    assert_eq!(packages.text, expected);
    assert_eq!(
        packages.ignored,
        ["`find-links` under [tool.uv]", "`managed` under [tool.uv]"]
    );
}

#[test]
fn a_lock_file_gives_each_python_its_version() {
    let lock = "[[package]]\nname = 'idna'\nversion = '2.10'\n\
        [[package]]\nname = 'numpy'\nversion = '2.0'\nresolution-markers = ['os_name == \"a\"', 'os_name == \"b\"']\n\
        [[package]]\nname = 'lab'\nversion = '1'\nsource = {git = 'https://example.org/lab#ab12'}\n";
    let locked = script::read_locked_versions(lock).unwrap();
    assert_eq!(
        locked.text,
        "# constraint: idna==2.10\n# constraint: numpy==2.0 ; (os_name == \"a\") or (os_name == \"b\")\n"
    );
    assert_eq!(locked.ignored, ["the commit of lab in the lock file"]);
    assert!(
        script::read_locked_versions("idna==2.10")
            .unwrap_err()
            .contains("is not a lock file of uv")
    );
}
