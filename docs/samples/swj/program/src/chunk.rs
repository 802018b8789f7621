//! Work of a chunk: counts how many random points of the unit square lie in the quarter circle, and renders a tile.

use anyhow::Result;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde::{Deserialize, Serialize};
use swj::picture::{Picture, Tile};

#[cfg(test)]
mod tests;

/// Settings of the computation, stored by `split`. The other roles use them instead of their own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitSettings {
    /// Number of random points.
    pub samples: u64,
    /// Number of chunks.
    pub chunks: u32,
}

/// Result of one chunk.
#[derive(Debug, Serialize, Deserialize)]
pub struct ChunkResult {
    /// Random points of the chunk.
    #[serde(flatten)]
    pub count: Count,
    /// Pixels of the chunk's tile in base64. Missing in results of older versions.
    #[serde(default)]
    pub tile: String,
}

/// Random points of a chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Count {
    /// Number of points.
    pub samples: u64,
    /// Number of points in the quarter circle.
    pub inside: u64,
}

impl SplitSettings {
    /// Returns the number of points of a chunk. The first chunks get the remainder.
    pub fn count_samples(&self, chunk: u32) -> u64 {
        let chunks = u64::from(self.chunks);
        self.samples / chunks + u64::from(u64::from(chunk) < self.samples % chunks)
    }

    /// Does the work of a chunk.
    pub fn compute(&self, chunk: u32) -> ChunkResult {
        let tile = Tile::of(chunk, self.chunks).render();
        ChunkResult {
            count: self.draw(chunk),
            tile: STANDARD.encode(tile),
        }
    }

    /// Returns the estimate of π, and a PNG file of all tiles with the estimate on it.
    pub fn join(&self, results: &[ChunkResult]) -> Result<(f64, Vec<u8>)> {
        let pi = estimate(results);
        let mut picture = Picture::new();
        for (chunk, result) in (0..self.chunks).zip(results) {
            picture.paste(
                &Tile::of(chunk, self.chunks),
                &STANDARD.decode(&result.tile)?,
            );
        }
        picture.write_label(&format!("π ≈ {pi:.5}"));
        Ok((pi, picture.encode()?))
    }

    /// Draws the points of a chunk. Its number is the seed, so a repetition gives the same count.
    pub fn draw(&self, chunk: u32) -> Count {
        let mut random = StdRng::seed_from_u64(chunk.into());
        let samples = self.count_samples(chunk);
        let mut inside = 0;
        for _ in 0..samples {
            let x: f64 = random.random();
            let y: f64 = random.random();
            if x * x + y * y <= 1.0 {
                inside += 1;
            }
        }
        Count { samples, inside }
    }
}

fn estimate(results: &[ChunkResult]) -> f64 {
    let samples: u64 = results.iter().map(|result| result.count.samples).sum();
    let inside: u64 = results.iter().map(|result| result.count.inside).sum();
    4.0 * inside as f64 / samples as f64
}
