//! Waits for the results of all pieces, and stores their sum.

use std::{collections::HashSet, time::Duration};

use anyhow::Result;
use futures::TryStreamExt;
use object_store::{ObjectStoreExt, path::Path};

use crate::task::Task;

pub async fn run(task: &Task) -> Result<()> {
    let pieces = (0..task.limit).step_by(task.step);
    let results: HashSet<Path> = pieces
        .map(|start| task.run.clone().join(start.to_string()))
        .collect();

    let mut stored = HashSet::new();
    while !results.is_subset(&stored) {
        tokio::time::sleep(Duration::from_secs(1)).await;
        stored = task
            .storage
            .list(Some(&task.run))
            .map_ok(|file| file.location)
            .try_collect()
            .await?;
    }

    let mut primes = 0;
    for result in &results {
        let count = task.storage.get(result).await?.bytes().await?;
        primes += std::str::from_utf8(&count)?.parse::<usize>()?;
    }

    let text = format!("{primes} primes below {}\n", task.limit);
    task.storage
        .put(&task.folder.clone().join("result.txt"), text.into())
        .await?;
    Ok(())
}
