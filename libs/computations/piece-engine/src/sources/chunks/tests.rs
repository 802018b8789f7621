use pieces::PieceInput;
use xxhash_rust::xxh3::xxh3_64;

use super::{ChunkRules, list_chunks};

/// Returns rows with every kind of cell, chosen by a seed.
fn create_rows(seed: u64, count: u64) -> Vec<String> {
    let cells = [
        "plain",
        "",
        "\"\"",
        "\"a,b\"",
        "\"a\nb\"",
        "\"\n\"",
        "\"a,\"",
        "\"a\"\"\n\"\"b\"",
        "\"\"\"\n\"",
        "5\" disk",
        " \"a\nb\"",
    ];
    let choose = |row: u64, column: u64| {
        cells[xxh3_64(&[seed, row, column].map(u64::to_le_bytes).concat()) as usize % cells.len()]
    };
    (0..count)
        .map(|row| {
            format!(
                "{},{},{}\n",
                choose(row, 0).trim_start(),
                choose(row, 1),
                choose(row, 2)
            )
        })
        .collect()
}

#[test]
fn each_chunk_has_as_many_whole_rows_as_fit() {
    // The last text has several blocks.
    for (seed, count, bytes) in (0..200)
        .map(|seed| (seed, 60, 1 + seed))
        .chain([(0, 60_000, 300_000)])
    {
        let rows = create_rows(seed, count);
        let mut expected: Vec<String> = vec![];
        for row in &rows[1..] {
            match expected
                .last_mut()
                .filter(|chunk| (chunk.len() + row.len()) as u64 <= bytes)
            {
                Some(chunk) => chunk.push_str(row),
                None => expected.push(row.clone()),
            }
        }
        let text = rows.concat();
        let rules = ChunkRules {
            bytes,
            group_lines: None,
            has_heading: true,
        };
        let mut list = list_chunks(text.as_bytes(), rules, "table.csv", u32::MAX).expect("cut");
        assert_eq!(list.count() as usize, expected.len(), "seed {seed}");
        for (listed, expected) in list.read_pieces(false).expect("stored").zip(expected) {
            let listed = listed.expect("stored");
            let Some(PieceInput::Chunk(chunk)) = listed.input else {
                panic!("no chunk")
            };
            let (before, rest) = text.split_at(chunk.offset as usize);
            assert!(rest[..chunk.bytes as usize] == expected, "seed {seed}");
            assert_eq!(
                chunk.hash,
                xxh3_64(format!("{}{expected}", rows[0]).as_bytes())
            );
            let first = before.lines().count();
            assert_eq!(
                listed.piece.label(),
                format!("lines {}-{}", first + 1, first + expected.lines().count())
            );
        }
    }
}
