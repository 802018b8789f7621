use std::{fs, path::PathBuf};

use super::{find_python_imports, find_r_sources};

#[test]
fn every_plain_form_of_an_import_finds_its_files() {
    let root = tempfile::tempdir().expect("a folder");
    for path in [
        "a.py",
        "b.py",
        "p/__init__.py",
        "p/c.py",
        "p/q/d.py",
        "lib/e.py",
    ]
    .map(|path| root.path().join(path))
    {
        fs::create_dir_all(path.parent().expect("in a folder"))
            .and_then(|()| fs::write(&path, ""))
            .expect("written");
    }
    let cases = [
        ("import os, a as x, b", "a.py b.py"),
        ("\u{feff}import a\r\nif x:\r\n    import b", "a.py b.py"),
        ("try: import a; import b\n# import p", "a.py b.py"),
        ("from a import *", "a.py"),
        ("import p.q.d", "p/__init__.py p/q/d.py"),
        (
            "from p import (  # both\n  x,\n  c,\n)",
            "p/__init__.py p/__init__.py p/c.py",
        ),
        (
            "from . import c\nfrom .q.d import y\nfrom .. import \\\n a",
            "p/__init__.py p/c.py p/__init__.py p/q/d.py a.py",
        ),
        ("importlib.import_module('b')", "b.py"),
        (
            "sys.path.insert(0, os.path.join(os.path.dirname(__file__), '..', 'lib'))\nimport e",
            "lib/e.py",
        ),
        (
            "sys.path.append(str(Path(__file__).parent.parent / 'lib'))\nimport e",
            "lib/e.py",
        ),
    ];
    for (text, expected) in cases {
        let imports = find_python_imports(
            text,
            &root.path().join("p"),
            &mut vec![root.path().to_owned()],
        );
        let expected: Vec<PathBuf> = expected
            .split(' ')
            .map(|path| root.path().join(path))
            .collect();
        assert_eq!(
            (imports.files, imports.computed),
            (expected, vec![]),
            "{text}"
        );
    }
    let computed = find_python_imports(
        "sys.path.append(ROOT)\nimport_module(f'm{x}')",
        root.path(),
        &mut vec![],
    );
    assert_eq!(computed.computed, ["sys.path", "import_module"]);
}

#[test]
fn calls_of_source_are_found_in_r() {
    let text = "source('a.R', encoding = 'UTF-8')\n# source('no.R')\nsource(file.path(\"R\", \"b.R\")); resource(1)\nsource(x)";
    assert_eq!(
        find_r_sources(text),
        [Some("a.R".into()), Some("R/b.R".into()), None]
    );
}
