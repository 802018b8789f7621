use super::*;

#[test]
fn a_new_module_counts_only_if_the_code_imports_its_name() {
    let mut names = ImportedNames::default();
    names.add_source(
        "import os, yaml.loader as l\ntry: import fast\nfrom a.b import util\nm = import_module('late')\nother = 1",
        true,
    );
    let counts = |name: &&str| names.would_import(&Path::new("/nowhere").join(name));
    let new = [
        "yaml",
        "fast.cpython-311.so",
        "a.py",
        "late.py",
        "x.pth",
        "util.py",
        "loader.py",
        "other.py",
    ];
    assert_eq!(new.into_iter().filter(counts).collect::<Vec<_>>(), new[..5]);
}
