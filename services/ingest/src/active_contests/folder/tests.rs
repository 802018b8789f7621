use super::*;

fn names(read: &FolderContents) -> Vec<&str> {
    read.definitions.iter().map(|d| d.name.as_str()).collect()
}

#[test]
fn an_invalid_file_is_reported_and_its_last_valid_version_stays_in_force() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bands.yaml");
    fs::write(&file, samples::BANDS).unwrap();
    let mut folder = ContestFolder::new(Some(directory.path().to_owned()), false);
    let first = folder.read_definitions();
    assert_eq!((names(&first), first.problems.len()), (vec!["bands"], 0));

    fs::write(&file, samples::BANDS.replace("kind: votes", "kind: boats")).unwrap();
    let broken = folder.read_definitions();
    assert_eq!(broken.definitions, first.definitions);
    assert!(
        broken.problems["bands.yaml"].contains("line "),
        "{:?}",
        broken.problems
    );

    fs::write(&file, samples::BANDS).unwrap();
    assert!(folder.read_definitions().problems.is_empty());
}

#[test]
fn a_file_counts_as_removed_when_it_is_missing_twice() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bands.yaml");
    fs::write(&file, samples::BANDS).unwrap();
    let mut folder = ContestFolder::new(Some(directory.path().to_owned()), false);
    for _ in 0..2 {
        assert_eq!(names(&folder.read_definitions()), ["bands"]);
        fs::remove_file(&file).unwrap();
        assert_eq!(names(&folder.read_definitions()), ["bands"]);
        fs::write(&file, samples::BANDS).unwrap();
        assert_eq!(names(&folder.read_definitions()), ["bands"]);
    }
    fs::remove_file(&file).unwrap();
    assert_eq!(names(&folder.read_definitions()), ["bands"]);
    assert!(folder.read_definitions().definitions.is_empty());
}

#[test]
fn a_file_that_is_invalid_from_the_start_requests_the_stored_definition_once() {
    let directory = tempfile::tempdir().unwrap();
    for name in ["bands", "olympics", "new"] {
        fs::write(directory.path().join(format!("{name}.yaml")), "kind: boats").unwrap();
    }
    let mut folder = ContestFolder::new(Some(directory.path().to_owned()), true);
    let mut read = folder.read_definitions();
    read.never_valid.sort();
    assert_eq!(
        (names(&read), &read.never_valid),
        (
            vec![],
            &["bands", "new", "olympics"].map(str::to_owned).into()
        )
    );
    let stored =
        Definition::parse(&samples::BANDS.replace("title: Best band", "title: Ours")).unwrap();
    assert_eq!(
        folder.use_stored("bands", Some(stored.clone())),
        Some(stored.clone())
    );
    assert_eq!(folder.use_stored("new", None), None);
    assert_eq!(
        folder.use_stored("olympics", None),
        Some(samples::olympics()),
        "the sample"
    );
    let read = folder.read_definitions();
    assert_eq!(
        (names(&read), read.problems.len(), read.never_valid.len()),
        (vec!["bands", "olympics"], 3, 0)
    );
    assert_eq!(read.definitions[0], stored);
}

#[test]
fn a_file_is_named_like_its_contest_and_replaces_a_sample() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("other.yaml"), samples::BANDS).unwrap();
    fs::write(directory.path().join("note.txt"), "no contest").unwrap();
    let mut folder = ContestFolder::new(Some(directory.path().to_owned()), true);
    let read = folder.read_definitions();
    assert_eq!(names(&read), ["bands", "olympics"]);
    assert!(
        read.problems["other.yaml"].contains("bands.yaml"),
        "{:?}",
        read.problems
    );
    fs::write(
        directory.path().join("bands.yaml"),
        samples::BANDS.replace("title: Best band", "title: Ours"),
    )
    .unwrap();
    let read = folder.read_definitions();
    assert_eq!((read.definitions.len(), read.problems.len()), (2, 1));
}

#[test]
fn an_empty_file_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("bands.yaml"), "").unwrap();
    let read = ContestFolder::new(Some(directory.path().to_owned()), false).read_definitions();
    assert!(
        read.definitions.is_empty() && read.problems.contains_key("bands.yaml"),
        "{:?}",
        read.problems
    );
}

#[test]
fn a_missing_folder_is_reported() {
    let mut folder = ContestFolder::new(Some("/nowhere/at/all".into()), false);
    assert_eq!(folder.read_definitions().problems.len(), 1);
}

#[test]
fn the_second_file_of_a_contest_is_ignored_and_reported() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("bands.yaml"), samples::BANDS).unwrap();
    fs::write(
        directory.path().join("bands.yml"),
        samples::BANDS.replace("max: 5", "max: 9"),
    )
    .unwrap();
    let mut folder = ContestFolder::new(Some(directory.path().to_owned()), false);
    let both = folder.read_definitions();
    assert_eq!(
        both.definitions,
        [Definition::parse(samples::BANDS).unwrap()]
    );
    assert!(
        both.problems["bands.yml"].contains("bands.yaml exists too"),
        "{:?}",
        both.problems
    );
}

#[test]
fn pipes_and_large_files_are_refused_and_a_removed_folder_is_reported() {
    let directory = tempfile::tempdir().unwrap();
    let mkfifo = std::process::Command::new("mkfifo")
        .arg(directory.path().join("bands.yaml"))
        .status()
        .unwrap();
    assert!(mkfifo.success());
    fs::write(directory.path().join("large.yaml"), vec![b'#'; 140_000]).unwrap();
    let mut folder = ContestFolder::new(Some(directory.path().to_owned()), false);
    let read = folder.read_definitions();
    assert!(!read.unreadable && read.definitions.is_empty());
    assert_eq!(read.problems["bands.yaml"], "not a regular file");
    assert!(
        read.problems["large.yaml"].contains("140000 bytes"),
        "{:?}",
        read.problems
    );
    drop(directory);
    assert!(folder.read_definitions().unreadable);
}

#[test]
fn files_in_utf_16_are_read_and_those_in_code_pages_are_refused_with_a_line() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bands.yaml");
    let expected = samples::bands();
    let utf_16: Vec<u8> = format!("\u{feff}{}", samples::BANDS)
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for bytes in [format!("\u{feff}{}", samples::BANDS).into_bytes(), utf_16] {
        fs::write(&file, bytes).unwrap();
        let read = ContestFolder::new(Some(directory.path().to_owned()), false).read_definitions();
        assert_eq!(
            (&read.definitions[..], &read.problems),
            (&[expected.clone()][..], &BTreeMap::new())
        );
    }
    let windows_1252 = samples::BANDS
        .replace("Best band", "M\u{1}sica")
        .into_bytes();
    fs::write(
        &file,
        windows_1252
            .iter()
            .map(|b| if *b == 1 { 0xfa } else { *b })
            .collect::<Vec<u8>>(),
    )
    .unwrap();
    let read = ContestFolder::new(Some(directory.path().to_owned()), false).read_definitions();
    assert!(
        read.problems["bands.yaml"].starts_with("line 3: "),
        "{:?}",
        read.problems
    );
}

#[test]
fn the_size_of_a_file_is_limited_by_its_text_and_not_by_its_encoding() {
    let directory = tempfile::tempdir().unwrap();
    let largest = format!(
        "{}{}",
        samples::BANDS,
        "\n".repeat(MAX_FILE_BYTES - samples::BANDS.len())
    );
    let encode_utf_16 = |text: &str| -> Vec<u8> {
        format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect()
    };
    let read = |bytes: Vec<u8>| {
        fs::write(directory.path().join("bands.yaml"), bytes).unwrap();
        ContestFolder::new(Some(directory.path().to_owned()), false).read_definitions()
    };
    for fitting in [largest.clone().into_bytes(), encode_utf_16(&largest)] {
        assert_eq!(read(fitting).problems, BTreeMap::new());
    }
    let too_large = read(format!("{largest}\n").into_bytes());
    assert_eq!(
        too_large.problems["bands.yaml"],
        "expected at most 65536 bytes"
    );
}
