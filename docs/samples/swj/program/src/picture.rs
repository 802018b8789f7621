//! Renders a Julia set in one tile per chunk, and joins the tiles.

mod label;
#[cfg(test)]
mod tests;

use std::{f64::consts::TAU, ops::Range};

use anyhow::Result;

/// Width of the picture in pixels.
pub const WIDTH: usize = 1024;
/// Height of the picture in pixels.
pub const HEIGHT: usize = 768;
/// Bytes of a pixel: red, green and blue.
const PIXEL_BYTES: usize = 3;
/// Rows and columns of points whose colors are averaged for a pixel. This smooths the edges.
const POINTS_PER_PIXEL: usize = 2;

/// Real and imaginary part of `c` in `z² + c`.
const C: (f64, f64) = (-0.8, 0.156);
/// Width of the visible part of the complex plane.
const VIEW_WIDTH: f64 = 3.3;
/// Square of the distance at which a point has escaped. The larger it is, the smoother the colors.
const ESCAPED: f64 = 65_536.0;
/// Steps after which a point counts as part of the set.
const MAX_STEPS: u32 = 600;
/// Color of the set itself.
const SET_COLOUR: [f64; PIXEL_BYTES] = [0.02, 0.02, 0.08];

/// Part of the picture that belongs to a chunk.
#[derive(Debug, Clone)]
pub struct Tile {
    columns: Range<usize>,
    rows: Range<usize>,
}

impl Tile {
    /// Returns the tile of a chunk. The tiles are arranged in lines, and nearly square.
    pub fn of(chunk: u32, chunks: u32) -> Self {
        let chunk = chunk as usize;
        let chunks = chunks as usize;
        let wanted = (chunks as f64 * HEIGHT as f64 / WIDTH as f64)
            .sqrt()
            .round() as usize;
        let lines = wanted.clamp(1, chunks);
        let line = ((chunk + 1) * lines - 1) / chunks;
        let first = |line: usize| line * chunks / lines;
        let place = chunk - first(line);
        let places = first(line + 1) - first(line);
        let part = |size: usize, number: usize, count: usize| {
            size * number / count..size * (number + 1) / count
        };
        Self {
            columns: part(WIDTH, place, places),
            rows: part(HEIGHT, line, lines),
        }
    }

    /// Returns the size of the pixels.
    pub fn count_bytes(&self) -> usize {
        self.columns.len() * self.rows.len() * PIXEL_BYTES
    }

    /// Returns the pixels of this tile as a PNG file.
    pub fn encode(&self, pixels: &[u8]) -> Result<Vec<u8>> {
        encode_pixels(pixels, self.columns.len(), self.rows.len())
    }

    /// Returns the pixels, row by row.
    pub fn render(&self) -> Vec<u8> {
        let pixels = self
            .rows
            .clone()
            .flat_map(|row| self.columns.clone().map(move |column| (column, row)));
        pixels
            .flat_map(|(column, row)| render_pixel(column, row))
            .collect()
    }
}

/// Joined tiles. Missing tiles are black.
pub struct Picture {
    pixels: Vec<u8>,
}

impl Picture {
    /// Returns a black picture.
    pub fn new() -> Self {
        Self {
            pixels: vec![0; WIDTH * HEIGHT * PIXEL_BYTES],
        }
    }

    /// Copies the pixels of a tile to their place.
    pub fn paste(&mut self, tile: &Tile, pixels: &[u8]) {
        let width = tile.columns.len() * PIXEL_BYTES;
        for (row, line) in tile.rows.clone().zip(pixels.chunks_exact(width.max(1))) {
            let start = (row * WIDTH + tile.columns.start) * PIXEL_BYTES;
            self.pixels[start..start + width].copy_from_slice(line);
        }
    }

    /// Returns the picture as a PNG file.
    pub fn encode(&self) -> Result<Vec<u8>> {
        encode_pixels(&self.pixels, WIDTH, HEIGHT)
    }
}

impl Default for Picture {
    fn default() -> Self {
        Self::new()
    }
}

fn encode_pixels(pixels: &[u8], width: usize, height: usize) -> Result<Vec<u8>> {
    let mut file = vec![];
    let mut encoder = png::Encoder::new(&mut file, width as u32, height as u32);
    encoder.set_color(png::ColorType::Rgb);
    encoder.set_depth(png::BitDepth::Eight);
    let mut writer = encoder.write_header()?;
    writer.write_image_data(pixels)?;
    writer.finish()?;
    Ok(file)
}

fn render_pixel(column: usize, row: usize) -> [u8; PIXEL_BYTES] {
    let step = VIEW_WIDTH / WIDTH as f64;
    let place = |pixel: usize, point: usize, size: usize| {
        (pixel as f64 + (point as f64 + 0.5) / POINTS_PER_PIXEL as f64 - size as f64 / 2.0) * step
    };
    let mut sum = [0.0; PIXEL_BYTES];
    for (across, down) in
        (0..POINTS_PER_PIXEL).flat_map(|a| (0..POINTS_PER_PIXEL).map(move |d| (a, d)))
    {
        let color = color_point(place(column, across, WIDTH), -place(row, down, HEIGHT));
        sum.iter_mut()
            .zip(color)
            .for_each(|(sum, value)| *sum += value);
    }
    sum.map(|value| (value / (POINTS_PER_PIXEL * POINTS_PER_PIXEL) as f64 * 255.0).round() as u8)
}

/// Returns the color of a point by the number of steps after which it escapes.
fn color_point(mut x: f64, mut y: f64) -> [f64; PIXEL_BYTES] {
    for step in 1..=MAX_STEPS {
        (x, y) = (x * x - y * y + C.0, 2.0 * x * y + C.1);
        let square = x * x + y * y;
        if square > ESCAPED {
            // The fraction of the last step avoids visible bands.
            let steps = f64::from(step) - (square.ln() / ESCAPED.ln()).log2();
            let phase = 0.45 * steps.ln() - 0.05;
            return [0.0, 0.1, 0.2].map(|shift| 0.5 + 0.5 * (TAU * (phase + shift)).cos());
        }
    }
    SET_COLOUR
}
