use super::*;

/// Runs pieces that each read some files, and returns the files with a value in their paths that count for each.
fn follow(pieces: &[(&[&str], &[&str])]) -> Vec<String> {
    let mut led = LedPaths::default();
    let run = |(values, read): &(&[&str], &[&str])| {
        let texts = ValueTexts::from_values(
            &Piece(values.iter().map(|value| (*value).into()).collect()),
            |path| path.into(),
        );
        read.iter().for_each(|path| {
            _ = led.add(&texts, &ObservedPath((*path).into(), PathState::Missing))
        });
        led.select(&texts)
            .map(|path| path.0.to_string())
            .collect::<Vec<_>>()
            .join(" ")
    };
    pieces.iter().map(run).collect()
}

#[test]
fn a_file_that_a_value_leads_to_counts_for_the_pieces_with_that_value() {
    let pieces: [(&[&str], &[&str]); 4] = [
        (&["a", "1"], &["../index/a.table"]),
        (&["b", "1"], &["../index/b.table"]),
        (&["a", "2"], &[]),
        (&["c", "2"], &[]),
    ];
    assert_eq!(
        follow(&pieces),
        [
            "../index/a.table",
            "../index/b.table",
            "../index/a.table",
            ""
        ]
    );
}

#[test]
fn a_number_that_is_in_a_path_by_chance_does_not_hide_the_file_from_later_pieces() {
    let pieces: [(&[&str], &[&str]); 3] = [
        (&["1"], &["model_v1.bin", "in_1.dat"]),
        (&["2"], &["in_2.dat"]),
        (&["3"], &[]),
    ];
    assert_eq!(
        follow(&pieces),
        [
            "model_v1.bin in_1.dat",
            "model_v1.bin in_2.dat",
            "model_v1.bin"
        ]
    );
}

#[test]
fn paths_in_json_lead_to_their_files() {
    let pieces: [(&[&str], &[&str]); 2] = [
        (&[r#"{"path": "./a.txt"}"#], &["a.txt"]),
        (&[r#"{"path": "b.txt"}"#], &["b.txt"]),
    ];
    assert_eq!(follow(&pieces), ["a.txt", "b.txt"]);
}

#[test]
fn numbers_with_zeros_in_sharded_folders_lead_to_their_files_but_no_value_leads_to_a_module() {
    let pieces: [(&[&str], &[&str]); 3] = [
        (&["7"], &["d/3f/img_007.png"]),
        (&["10"], &["d/a0/img_010.png"]),
        (&["train"], &["train.py"]),
    ];
    assert_eq!(
        follow(&pieces),
        ["d/3f/img_007.png", "d/a0/img_010.png", ""]
    );
}
