//! Hashes computations, to recognize repeated requests.

use computation::{Computation, InputFile};
use sha2::{Digest, Sha256};

use super::{
    body::{SentComputation, SentRun},
    command_runs::list_attached,
};

/// Returns a hash of a computation and its files.
pub fn hash_sent_computation(sent: &SentComputation) -> String {
    match sent {
        SentComputation::Programs(computation) => hash_computation(computation),
        // Without the secrets, because a stored hash would allow guessing them.
        SentComputation::Command(sent) => {
            let SentRun { run, files, .. } = &**sent;
            let json = serde_json::to_vec(&(run, list_attached(files).0))
                .expect("a computation has only text as keys");
            hex::encode(Sha256::digest(json))
        }
    }
}

fn hash_computation(computation: &Computation) -> String {
    let json = serde_json::to_vec(computation).expect("a computation has only text as keys");
    let mut hasher = Sha256::new_with_prefix(json);
    for InputFile { name, content } in &computation.inputs {
        for part in [name.as_bytes(), content.as_slice()] {
            hasher.update(part.len().to_le_bytes());
            hasher.update(part);
        }
    }
    hex::encode(hasher.finalize())
}
