//! The paths of a trace by their roles, before they become a record and an origin.

use std::collections::HashSet;

use observer::FileStat;
use pieces::{
    Fingerprint, RawText,
    observed::{ObservedPath, PathState, SetId},
};

use super::checks::TimeChecks;
use crate::observe::{
    origins::{Carrier, WrittenFile},
    races::SharedUse,
};

/// The paths of one trace, by their roles.
#[derive(Default)]
pub(in crate::observe) struct ReadUses {
    pub paths: Vec<ObservedPath>,
    /// For each of them, when it was first used.
    pub orders: Vec<u32>,
    /// Number of the paths that the trace itself has.
    pub(super) own_paths: usize,
    /// Sets with further inherited paths, each with its order.
    pub sets: Vec<(SetId, u32)>,
    pub carriers: Vec<Carrier>,
    pub written: Vec<WrittenFile>,
    /// Written files with Python's bytecode, each with its source.
    pub bytecode: Vec<(RawText, Fingerprint, ObservedPath)>,
    /// Files to which the piece has appended, and that have the lines of earlier starts.
    pub appended: HashSet<RawText>,
    /// Outdated files that it has read and written again, with their orders.
    pub continued: Vec<(RawText, u32)>,
    /// Paths that it has missed as another run had made them.
    pub wanted: Vec<RawText>,
    /// Files over which it may have collided with other pieces.
    pub shared: Vec<(RawText, SharedUse)>,
    /// Inputs that were opened for writing, too, with their states.
    pub writable: Vec<(RawText, FileStat)>,
    pub time_checks: TimeChecks,
    /// Hashes of the files that it has found, but not opened.
    pub glanced: HashSet<u64>,
    /// True if it has written a cache or a temporary file, or has connected to a server.
    pub keeps_caches: bool,
    pub blind_spot: Option<String>,
}

impl ReadUses {
    pub fn new(blind_spot: Option<String>) -> Self {
        Self {
            blind_spot,
            ..Self::default()
        }
    }

    pub fn add(&mut self, order: u32, path: ObservedPath) {
        self.paths.push(path);
        self.orders.push(order);
    }

    /// Gives a file that the piece has left unchanged another state.
    pub fn replace(&mut self, carrier: &Carrier, state: PathState) {
        // The paths of the trace are sorted by their orders, and the inherited ones follow.
        let first = self.orders[..self.own_paths].partition_point(|order| *order < carrier.order);
        let mut own = self.paths[first..self.own_paths]
            .iter_mut()
            .zip(&self.orders[first..])
            .take_while(|(_, order)| **order == carrier.order);
        let file = own.find(|(path, _)| {
            let is_file = path.1.fingerprint().is_some() || path.1 == PathState::FileExists;
            is_file && path.0 == carrier.path
        });
        match file {
            Some((path, _)) => path.1 = state,
            None => self.add(carrier.order, ObservedPath(carrier.path.clone(), state)),
        }
    }
}
