//! Writes a number into the picture.

use super::{HEIGHT, PIXEL_BYTES, Picture, WIDTH};

/// Characters of the font, in this order.
const CHARACTERS: &str = "π≈.0123456789";
/// Pixels of the font: 5 columns per character, and a gap.
const FONT: [&str; 7] = [
    "..... ..... ..... .###. ..#.. .###. ##### ...#. ##### ..##. ##### .###. .###.",
    "..... .#..# ..... #...# .##.. #...# ...#. ..##. #.... .#... ....# #...# #...#",
    "##### #.##. ..... #..## ..#.. ....# ..#.. .#.#. ####. #.... ...#. #...# #...#",
    ".#.#. ..... ..... #.#.# ..#.. ...#. ...#. #..#. ....# ####. ..#.. .###. .####",
    ".#.#. .#..# ..... ##..# ..#.. ..#.. ....# ##### ....# #...# .#... #...# ....#",
    ".#.#. #.##. .##.. #...# ..#.. .#... #...# ...#. #...# #...# .#... #...# ...#.",
    "#..## ..... .##.. .###. .###. ##### .###. ...#. .###. .###. .#... .###. .##..",
];
/// Columns of the font per character, with the gap.
const CHARACTER_WIDTH: usize = 6;
/// Pixels of the picture per pixel of the font.
const SCALE: usize = 4;
/// Distance of the text from the left and the lower edge, in pixels.
const MARGIN: usize = 24;

impl Picture {
    /// Writes a text into the lower left corner, in white. Characters that the font lacks leave a gap.
    pub fn write_label(&mut self, text: &str) {
        for (place, character) in text.chars().enumerate() {
            let Some(number) = CHARACTERS.chars().position(|known| known == character) else {
                continue;
            };
            for (row, line) in FONT.iter().enumerate() {
                let pixels = line
                    .bytes()
                    .skip(number * CHARACTER_WIDTH)
                    .take(CHARACTER_WIDTH)
                    .enumerate();
                for (column, _) in pixels.filter(|(_, pixel)| *pixel == b'#') {
                    self.fill_square(MARGIN + (place * CHARACTER_WIDTH + column) * SCALE, row);
                }
            }
        }
    }

    /// Fills a pixel of the font. Cuts off what lies outside of the picture.
    fn fill_square(&mut self, left: usize, row: usize) {
        let top = HEIGHT - MARGIN - (FONT.len() - row) * SCALE;
        let from = left.min(WIDTH);
        let to = (left + SCALE).min(WIDTH);
        for line in top..top + SCALE {
            self.pixels[(line * WIDTH + from) * PIXEL_BYTES..(line * WIDTH + to) * PIXEL_BYTES]
                .fill(u8::MAX);
        }
    }
}
