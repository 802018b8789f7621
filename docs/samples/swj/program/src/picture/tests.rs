use super::*;

#[test]
fn the_tiles_cover_each_pixel_once() {
    for chunks in [1, 2, 7, 40, 100, 10_000] {
        let mut covered = vec![0; WIDTH * HEIGHT];
        for tile in (0..chunks).map(|chunk| Tile::of(chunk, chunks)) {
            for row in tile.rows.clone() {
                covered[row * WIDTH..][tile.columns.clone()]
                    .iter_mut()
                    .for_each(|count| *count += 1);
            }
        }
        assert!(covered.iter().all(|count| *count == 1), "{chunks} chunks");
    }
}

#[test]
fn a_picture_of_joined_tiles_is_the_picture_of_a_single_tile() {
    let render = |chunk: u32, chunks: u32, picture: &mut Picture| {
        let tile = Tile::of(chunk, chunks);
        picture.paste(&tile, &tile.render());
    };
    let (mut whole, mut joined) = (Picture::new(), Picture::new());
    render(0, 1, &mut whole);
    (0..7).for_each(|chunk| render(chunk, 7, &mut joined));
    assert!(whole.pixels == joined.pixels);
}

#[test]
fn a_label_is_white_and_a_long_one_is_cut_off() {
    let mut picture = Picture::new();
    picture.write_label(&"π ≈ 3.14159".repeat(5));
    let white = picture
        .pixels
        .iter()
        .filter(|value| **value == u8::MAX)
        .count();
    assert!(
        white > 1_000 && picture.encode().expect("a picture").starts_with(b"\x89PNG"),
        "{white}"
    );
}
