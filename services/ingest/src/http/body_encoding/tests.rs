use super::*;

const TEXT: &str = "{\"name\":\"Más\"}\n{\"name\":\"🐸\"}\n";

fn encode_utf16(mark: &[u8], to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    mark.iter()
        .copied()
        .chain(TEXT.encode_utf16().flat_map(to_bytes))
        .collect()
}

/// Returns the text in UTF-8 without and with a byte-order mark, and in both byte orders of UTF-16.
fn encode_variants() -> [Vec<u8>; 4] {
    let marked = format!("\u{feff}{TEXT}").into_bytes();
    let (little_endian, big_endian) = (b"\xff\xfe", b"\xfe\xff");
    [
        TEXT.as_bytes().to_vec(),
        marked,
        encode_utf16(little_endian, u16::to_le_bytes),
        encode_utf16(big_endian, u16::to_be_bytes),
    ]
}

#[test]
fn the_byte_order_mark_sets_the_encoding_of_a_body() {
    for body in encode_variants() {
        assert_eq!(convert_to_utf8(body.into()).expect("text"), TEXT.as_bytes());
    }
    assert!(convert_to_utf8(Bytes::from_static(b"\xff\xfe{")).is_err());
}

#[test]
fn the_byte_order_mark_sets_the_encoding_of_a_stream_however_it_is_split() {
    for body in encode_variants() {
        for size in [1, 2, 3, 5, body.len()] {
            let (mut encoding, mut text) = (StreamEncoding::default(), Vec::new());
            for piece in body.chunks(size) {
                text.extend(
                    encoding
                        .decode_piece(Bytes::copy_from_slice(piece))
                        .expect("text"),
                );
            }
            text.extend(encoding.decode_rest().expect("whole"));
            assert_eq!(String::from_utf8(text).expect("UTF-8"), TEXT, "{size}");
        }
    }
}

#[test]
fn bytes_that_only_resemble_a_byte_order_mark_are_kept() {
    let mut encoding = StreamEncoding::default();
    assert!(
        encoding
            .decode_piece(Bytes::from_static(b"\xef"))
            .expect("held back")
            .is_empty()
    );
    assert_eq!(
        encoding
            .decode_piece(Bytes::from_static(b"x"))
            .expect("passed on"),
        b"\xefx"[..]
    );
    let mut encoding = StreamEncoding::default();
    encoding
        .decode_piece(Bytes::from_static(b"\xff"))
        .expect("held back");
    assert_eq!(encoding.decode_rest().expect("passed on"), b"\xff"[..]);
}
