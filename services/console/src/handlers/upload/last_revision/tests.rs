use super::*;

fn file(content: &str) -> SourceFile {
    SourceFile {
        name: "a.yaml".to_owned(),
        content: content.to_owned(),
    }
}

#[test]
fn files_become_documents_of_one_text() {
    let files = [
        file("kind: Service"),
        file("---\nkind: Job\n"),
        file("kind: Pod\n"),
    ];
    assert_eq!(
        join_files(&files),
        "kind: Service\n---\nkind: Job\n---\nkind: Pod\n"
    );
    assert_eq!(
        join_files(&[file("# one\nkind: Pod\n")]),
        "# one\nkind: Pod\n"
    );
}

#[test]
fn a_text_that_only_went_through_a_browser_is_unchanged() {
    assert!(is_same_text(
        "\nkind: Pod\nmetadata: {}\n",
        "kind: Pod\r\nmetadata: {}\r\n"
    ));
    assert!(!is_same_text("kind: Pod\n", "kind: Job\n"));
}
