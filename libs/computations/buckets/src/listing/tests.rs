use super::*;

#[test]
fn a_page_loses_only_its_folders_and_the_keys_that_no_file_can_have() {
    let write = |keys: &[(&str, u32)]| {
        let entries = keys
            .iter()
            .map(|(key, size)| format!("<Contents><Key>{key}</Key><Size>{size}</Size></Contents>"));
        format!(
            "<List><Name>lab</Name>{}<Next>7</Next></List>",
            entries.collect::<String>()
        )
    };
    let odd = [
        ("in//a", 1),
        ("/in", 1),
        ("in/../b", 1),
        ("in/&#xA;", 0),
        ("in/&#0;", 1),
        ("in/c/", 1),
    ];
    let plain = [("in/a&amp;b", 1), ("in/empty", 0)];
    let (page, OddKeys(keys)) = take_odd_keys(&write(
        &[&[("in/", 0), plain[0], ("in//", 0), plain[1]], &odd[..]].concat(),
    ));
    assert_eq!(page, write(&plain));
    assert_eq!(
        keys,
        ["in//a", "/in", "in/../b", "in/\n", "in/&#0;", "in/c/"]
    );
}
