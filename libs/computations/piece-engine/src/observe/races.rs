//! Finds the pieces that have read a file while a simultaneous piece may have overwritten it.

use std::collections::{HashMap, VecDeque};

use pieces::{PieceId, RawText};

use super::hash_quickly;

/// Number of paths in each of the two generations that are remembered.
const MAX_PATHS: usize = 50_000;
/// Maximum number of pieces that are remembered for one path: one for each of the most workers that a run may have.
const MAX_USERS: usize = 1_000;

/// A piece's use of a file that it has written, or that has changed while it ran.
#[derive(Debug, Clone, Copy)]
pub(super) struct SharedUse {
    pub overwrites: bool,
    pub reads: bool,
    /// True if it has read the file before writing it, so that a repeat would add to the file again.
    pub updates: bool,
}

/// A piece, with the time at which it ran, in microseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub(super) struct Period {
    pub piece: PieceId,
    pub began: u64,
    pub ended: u64,
}

#[derive(Default)]
pub(super) struct Races {
    /// The users of each path, in the order of their ends. The first generation is the newer one.
    users: [HashMap<u64, VecDeque<(Period, SharedUse)>>; 2],
    /// The pieces that may have read the file of another one, each with that file.
    pub losers: HashMap<PieceId, RawText>,
}

impl Races {
    /// Notes the use of a file. Returns true if it has collided with that of another piece.
    pub fn add(&mut self, path: &RawText, period: Period, used: SharedUse) -> bool {
        if self.users[0].len() == MAX_PATHS {
            self.users[1] = std::mem::take(&mut self.users[0]);
        }

        let key = hash_quickly(path);
        let older = self.users[1].remove(&key);
        let users = self.users[0]
            .entry(key)
            .or_insert_with(|| older.unwrap_or_default());

        let mut has_collided = false;
        for other in users
            .iter()
            .rev()
            .take_while(|(other, _)| other.ended > period.began)
        {
            for [(_, writer), (reader, read)] in
                [[*other, (period, used)], [(period, used), *other]]
            {
                let collides = writer.overwrites && read.reads;
                has_collided |= collides;
                if collides && !read.updates {
                    self.losers
                        .entry(reader.piece)
                        .or_insert_with(|| path.clone());
                }
            }
        }

        if users.len() == MAX_USERS {
            users.pop_front();
        }
        users.push_back((period, used));
        has_collided
    }
}
