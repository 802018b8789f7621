use super::*;

fn encode_utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

#[test]
fn utf_16_is_decoded_by_its_byte_order_mark() {
    let text = "a: Buenos días 🌊\n";
    let marked = format!("{BYTE_ORDER_MARK}{text}");
    assert_eq!(
        decode_text(&encode_utf_16(&marked, u16::to_le_bytes)).expect("text"),
        text
    );
    assert_eq!(
        decode_text(&encode_utf_16(&marked, u16::to_be_bytes)).expect("text"),
        text
    );
}

#[test]
fn utf_8_is_returned_unchanged() {
    for text in ["", "a: 1\n", "\u{feff}a: é\r\n", "a\0b"] {
        assert_eq!(decode_text(text.as_bytes()).expect("text"), text);
    }
    assert_eq!(strip_byte_order_mark("\u{feff}a"), "a");
}

#[test]
fn other_encodings_are_rejected_with_their_position_and_a_fix() {
    let half = [
        &[0xff, 0xfe][..],
        &encode_utf_16("a\nb", u16::to_le_bytes),
        &[0x00, 0xd8],
    ]
    .concat();
    for (bytes, position, part) in [
        (&b"a: 1\nb: Espa\xf1a"[..], (2, 8), "0xF1 is not UTF-8"),
        (b"a: \xe2\x82", (1, 4), "truncated"),
        (b"a\0:\0", (1, 1), "UTF-16 and has no byte-order mark"),
        (b"\xff\xfe\0\0a\0\0\0", (1, 1), "UTF-32"),
        (b"\xff\xfea\0b", (1, 2), "ends in the middle of a character"),
        (&half, (2, 2), "half a character"),
        (b"PK\x03\x04\x14\0\0\0", (1, 1), "ZIP archive"),
        (b"\x1f\x8b\x08\0", (1, 1), "gzip"),
    ] {
        let error = decode_text(bytes).expect_err("not text");
        assert_eq!((error.line, error.column), position, "{error}");
        assert!(error.to_string().contains(part), "{error}");
    }
}
