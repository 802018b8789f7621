use super::{PAGE_BYTES, split_into_pages};

#[test]
fn a_long_text_continues_on_the_next_page() {
    let line = format!("{}\n", "a".repeat(99));
    let long = line.repeat(PAGE_BYTES / line.len() + 1);
    let pages = split_into_pages(["short", long.as_str(), "end"].into_iter());
    let parts = pages.iter().map(|page| {
        let parts = page
            .iter()
            .map(|part| (part.index, part.text.len(), part.is_continued));
        parts.collect::<Vec<_>>()
    });
    let expected = [
        vec![(0, 5, false)],
        vec![(1, PAGE_BYTES, false)],
        vec![(1, line.len(), true), (2, 3, false)],
    ];
    assert_eq!(parts.collect::<Vec<_>>(), expected);
}

#[test]
fn a_text_without_lines_is_cut_between_characters() {
    let text = "ä".repeat(PAGE_BYTES);
    let pages = split_into_pages([text.as_str()].into_iter());
    let parts: Vec<_> = pages.iter().flatten().map(|part| part.text).collect();
    assert_eq!((parts.len(), parts.concat()), (2, text));
}
