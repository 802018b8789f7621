use super::TablePage;

#[test]
fn a_page_has_its_part_of_the_rows() {
    let rows: Vec<_> = (0..25).collect();
    let page = |number| TablePage::new(number, 10, rows.len());
    assert_eq!(page(0).select(&rows), &rows[..10]);
    assert_eq!(page(2).select(&rows), &rows[20..]);
    assert_eq!(
        page(usize::MAX),
        page(2),
        "an old link leads to the last page"
    );
    assert!(TablePage::new(3, 10, 0).select::<u8>(&[]).is_empty());
}

#[test]
fn a_page_describes_its_part() {
    let describe = |number, total| TablePage::new(number, 1_000, total).describe();
    assert_eq!(
        describe(0, 2_500).as_deref(),
        Some("the first 1,000 of 2,500")
    );
    assert_eq!(
        describe(2, 2_500).as_deref(),
        Some("2,001 to 2,500 of 2,500")
    );
    assert_eq!((describe(0, 1_000), describe(0, 0)), (None, None));
}

#[test]
fn links_lead_to_the_pages_before_and_after() {
    let links = |number| {
        TablePage::new(number, 10, 25)
            .render_links("rows", |page| format!("/x?page={page}"))
            .into_string()
    };
    assert!(
        links(0).contains("href=\"/x?page=1\" rel=\"next\">More rows")
            && !links(0).contains("Previous")
    );
    assert!(
        links(2).contains("href=\"/x?page=1\" rel=\"prev\">Previous rows")
            && !links(2).contains("More")
    );
    assert_eq!(
        TablePage::new(0, 10, 10)
            .render_links("rows", |_| String::new())
            .into_string(),
        ""
    );
}
