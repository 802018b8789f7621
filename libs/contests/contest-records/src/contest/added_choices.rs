//! Marks the choices that a command has added, until a file lists them. Each has a record of its own, so that
//! concurrent commands lose none.

use std::collections::BTreeSet;

use blobs::Error;
use contests::Choice;

use super::digest_key;
use crate::ContestRecords;

const ADDED: &str = "added/";

impl ContestRecords {
    /// Marks choices as added by a command. Call it before they are in force: a mark without a choice has no effect.
    pub async fn mark_added(&self, name: &str, choices: &[Choice<'_>]) -> Result<(), Error> {
        for choice in choices {
            let key = self.key(name, ADDED)? + &digest_choice(*choice);
            self.blobs.put_json(&key, &true).await?;
        }
        Ok(())
    }

    /// Returns a function that finds out whether a choice is marked.
    pub async fn read_added(
        &self,
        name: &str,
    ) -> Result<impl Fn(Choice<'_>) -> bool + Send + Sync + use<>, Error> {
        let prefix = self.key(name, ADDED)?;
        let entries = self.blobs.list(&prefix, None, usize::MAX).await?;
        let digests: BTreeSet<String> = entries
            .iter()
            .filter_map(|entry| Some(entry.key.strip_prefix(&prefix)?.to_owned()))
            .collect();
        Ok(move |choice: Choice<'_>| digests.contains(&digest_choice(choice)))
    }

    /// Removes the marks of choices.
    pub async fn unmark_added(&self, name: &str, choices: &[Choice<'_>]) -> Result<(), Error> {
        for choice in choices {
            let key = self.key(name, ADDED)? + &digest_choice(*choice);
            self.blobs.delete(&key).await?;
        }
        Ok(())
    }
}

fn digest_choice(Choice { field, value }: Choice<'_>) -> String {
    digest_key(&[field, value])
}
