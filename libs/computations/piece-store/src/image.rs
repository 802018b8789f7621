//! The image that a tag stands for during one start. Pods cannot see their own digest, so `cluster-applier` reads it in
//! their status, and a worker takes no message until it is admitted here.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use pieces::Start;
use serde::{Deserialize, Serialize};

use crate::RunStore;

/// The image of the first worker of a start.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartImage {
    /// The start.
    pub start: Start,
    /// Name of the image, with its tag.
    pub name: String,
    /// Digest, such as `sha256:…`.
    pub digest: String,
    /// Ids of the running containers that have this image, by the name of their pod.
    pub admitted: BTreeMap<String, String>,
    /// Ids of the containers that had another image.
    pub refused: BTreeSet<String>,
}

impl RunStore {
    /// Reads the image of the latest start that has named it by a tag.
    pub async fn read_image(&self) -> io::Result<Option<StartImage>> {
        self.get_json("image.json").await
    }

    /// Stores that image.
    pub async fn write_image(&self, image: &StartImage) -> io::Result<()> {
        self.0.put("image.json", serde_json::to_vec(image)?).await
    }
}
