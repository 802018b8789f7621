use super::*;

#[test]
fn the_command_line_can_be_pasted_and_lacks_the_address_of_the_server() {
    let arguments = [
        "run",
        "r",
        "--server",
        "https://a:b@c",
        "--each",
        "*.txt",
        "--",
        "tool",
        "--server=x",
        "{}",
    ];
    let line = show_command_line(arguments.into_iter().map(OsString::from));
    assert_eq!(line, "marea run r --each '*.txt' -- tool --server=x '{}'");
}
