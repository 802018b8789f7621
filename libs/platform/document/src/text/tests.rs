use super::*;

#[test]
fn invisible_characters_are_escaped_and_others_are_kept() {
    assert_eq!(escape_invisible("a\u{202e}lmay.exe"), "a\\u{202e}lmay.exe");
    assert_eq!(
        escape_invisible("\0\n\u{7f}\u{2066}\u{feff}"),
        "\\u{0}\\u{a}\\u{7f}\\u{2066}\\u{feff}"
    );
    for plain in [
        "día/año-ñ.yaml",
        "文件.yaml",
        "ملف.yaml",
        "e\u{301}.yaml",
        "🌊.yaml",
        "a b.yaml",
    ] {
        assert_eq!(escape_invisible(plain), plain);
    }
}

#[test]
fn lines_of_logs_lose_their_colors_and_are_split_at_carriage_returns() {
    assert_eq!(
        split_log_line("\u{1b}[1;31merror\u{1b}[0m:\tdisk full\u{7}"),
        ["error:\tdisk full"]
    );
    assert_eq!(
        split_log_line("\r10%\r\u{1b}[K\r50%\r100%\r"),
        ["10%", "50%", "100%"]
    );
    assert_eq!(split_log_line("\u{1b}[31"), [""]);
}

#[test]
fn format_characters_that_scripts_and_emoji_need_are_kept() {
    let scotland = "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";
    for text in [
        "می\u{200c}روم",
        "ශ්\u{200d}රී",
        "👩\u{200d}🔬",
        "שיר\u{200f} 2",
        "ไป\u{200b}มา",
        "\u{6dd}١٢",
        scotland,
    ] {
        assert!(
            !text.contains(is_disruptive) && find_disguise(text).is_none(),
            "{text}"
        );
        assert_eq!(escape_invisible(text), text);
        assert_eq!(split_log_line(text), [text]);
    }
    assert_eq!(find_disguise("a\u{200d}.yaml"), Some('\u{200d}'));
    assert_eq!(find_disguise("שיר\u{202e}.yaml"), Some('\u{202e}'));
}
