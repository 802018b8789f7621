use super::*;

fn folder(files: &[(&str, &[u8])]) -> tempfile::TempDir {
    let dir = tempfile::Builder::new()
        .prefix("My App_")
        .suffix("_1")
        .tempdir()
        .expect("a folder");
    for (name, content) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().expect("inside")).expect("made");
        fs::write(path, content).expect("written");
    }
    dir
}

#[test]
fn a_folder_gives_its_manifests_in_order_and_its_name() {
    let dir = folder(&[
        ("b.yml", b"b"),
        ("a.yaml", b"a"),
        ("notes.txt", b"x"),
        ("deep/c.yaml", b"c"),
        (".h.yaml", b"h"),
    ]);
    let sources = Sources::read(&[dir.path().to_owned()], false).expect("read");
    let names: Vec<&str> = sources.files.iter().map(|f| f.name.as_str()).collect();
    assert_eq!(names, ["a.yaml", "b.yml"]);
    let name = DefaultName::from_arguments(&[dir.path().to_owned()])
        .expect("from the folder")
        .name;
    assert!(
        name.as_str().starts_with("my-app-") && name.as_str().ends_with("-1"),
        "{name}"
    );
    let all = Sources::read(&[dir.path().to_owned()], true).expect("read");
    assert!(all.files.iter().any(|f| f.name == "deep/c.yaml"));
}

#[test]
fn files_with_the_same_name_are_kept_apart() {
    let dir = folder(&[("x/a.yaml", b"1"), ("y/a.yaml", b"2")]);
    let paths = [dir.path().join("x/a.yaml"), dir.path().join("y/a.yaml")];
    let sources = Sources::read(&paths, false).expect("read");
    assert_eq!(sources.files[1].name, "2-a.yaml");
    let problem = sources.locate(Problem {
        file: "2-a.yaml".into(),
        ..Problem::default()
    });
    assert_eq!(problem.file, paths[1].display().to_string());
}

#[test]
fn a_duplicate_object_is_reported_with_the_path_of_the_other_file() {
    let manifest: &[u8] = b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n";
    let dir = folder(&[
        ("x/a.yaml", manifest),
        ("y/a.yaml", manifest),
        ("z/a.yaml", manifest),
    ]);
    let paths = ["x/a.yaml", "y/a.yaml", "z/a.yaml"].map(|name| dir.path().join(name));
    let sources = Sources::read(&paths, false).expect("read");
    let rendering = manifests::render(
        &sources.files,
        &task_model::Tenant::local(),
        task_model::TaskId::new(),
        manifests::Defaults::Add,
    );
    let duplicates = rendering
        .problems
        .into_iter()
        .filter(|problem| problem.code == "duplicate_object");
    let messages: Vec<String> = duplicates
        .map(|problem| sources.locate(problem).message)
        .collect();
    let expected = [0, 1].map(|first| {
        format!(
            "duplicate of the object at {}:1; keep one",
            paths[first].display()
        )
    });
    assert_eq!(messages, expected);
}

#[test]
fn a_duplicate_object_is_recognized_by_its_code_and_not_by_its_message() {
    let dir = folder(&[("a.yaml", b"1"), ("old a.yaml", b"2")]);
    let sources = Sources::read(&[dir.path().to_owned()], false).expect("read");
    let reworded = Problem::error("duplicate_object", "also in old a.yaml:3");
    assert_eq!(
        sources.locate(reworded).message,
        format!("also in {}:3", dir.path().join("old a.yaml").display())
    );
    let other = Problem::error("other", "duplicate of the object at a.yaml:1; keep one");
    assert_eq!(sources.locate(other.clone()), other);
}

#[test]
fn a_file_that_is_not_text_is_a_problem_with_its_position() {
    let dir = folder(&[("a.yaml", b"kind: Pod\nx: \xff")]);
    let sources = Sources::read(&[dir.path().join("a.yaml")], false).expect("read");
    let problem = &sources.problems[0];
    assert_eq!(
        (problem.line, problem.column, problem.code.as_str()),
        (2, 4, "not_utf8")
    );
}

#[test]
fn a_folder_for_kustomize_is_refused_whatever_the_name_of_its_file() {
    let manifest: &[u8] = b"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: settings}\n";
    for name in [
        "kustomization.yaml",
        "kustomization.yml",
        "Kustomization",
        "base/Kustomization",
    ] {
        let dir = folder(&[("a.yaml", manifest), (name, b"namePrefix: test-\n")]);
        let sources = Sources::read(&[dir.path().to_owned()], true).expect("read");
        let problems = manifests::check_syntax(&sources.files);
        let found: Vec<_> = problems
            .iter()
            .map(|problem| (problem.file.as_str(), problem.code.as_str()))
            .collect();
        assert_eq!(found, [(name, "not_a_manifest")]);
    }
}

#[test]
fn an_empty_folder_is_a_usage_error() {
    assert!(Sources::read(&[folder(&[]).path().to_owned()], false).is_err());
}
