//! Small objects that steer a run: the request to stop, the leases of coordinators, the marks of workers with unchecked
//! answers, and the versions of packages.

use std::{io, time::Duration};

use bytes::Bytes;
use pieces::Start;

use crate::RunStore;

impl RunStore {
    /// Asks for the end of a start.
    pub async fn request_stop(&self, start: Start) -> io::Result<()> {
        self.0.put(&format!("stops/{start}"), Bytes::new()).await
    }

    /// Returns true if somebody has asked for the end of a start.
    pub async fn is_stop_requested(&self, start: Start) -> io::Result<bool> {
        Ok(self
            .0
            .list("stops")
            .await?
            .iter()
            .any(|object| object.name == start.to_string()))
    }

    /// Renews the lease of a coordinator. Returns the other leases that are younger than `max_age` by the storage's
    /// clock.
    pub async fn renew_lease(&self, id: &str, max_age: Duration) -> io::Result<Vec<String>> {
        self.0.put(&format!("leases/{id}"), Bytes::new()).await?;
        let leases = self.0.list("leases").await?;
        let now = leases
            .iter()
            .map(|lease| lease.modified)
            .max()
            .unwrap_or_default();
        let others = leases
            .into_iter()
            .filter(|lease| lease.name != id && lease.modified + max_age > now);
        Ok(others.map(|lease| lease.name).collect())
    }

    /// Gives up a lease.
    pub async fn release_lease(&self, id: &str) -> io::Result<()> {
        self.0.delete("leases", [id.to_owned()]).await
    }

    /// Notes that a worker's process of `--persistent` may still print a line that discredits its answers.
    pub async fn mark_unchecked(&self, pod: &str) -> io::Result<()> {
        self.0.put(&format!("unchecked/{pod}"), Bytes::new()).await
    }

    /// Notes that a worker has no such process.
    pub async fn mark_checked(&self, pod: &str) -> io::Result<()> {
        self.0.delete("unchecked", [pod.to_owned()]).await
    }

    /// Returns true if a worker with a sign of life younger than `max_age` has such a process.
    pub async fn has_unchecked_worker(&self, max_age: Duration) -> io::Result<bool> {
        let marks = self.0.list("unchecked").await?;
        let workers = self.list_workers(max_age).await?;
        Ok(marks.iter().any(|mark| workers.contains(&mark.name)))
    }

    /// Reads the versions that were chosen for the requirements with this hash.
    pub async fn read_pins(&self, requirements: u64) -> io::Result<Option<String>> {
        let pins = self.0.get(&format!("packages/{requirements:016x}")).await?;
        Ok(pins.map(|pins| String::from_utf8_lossy(&pins).into_owned()))
    }

    /// Stores these versions.
    pub async fn write_pins(&self, requirements: u64, pins: Vec<u8>) -> io::Result<()> {
        self.0
            .put(&format!("packages/{requirements:016x}"), pins)
            .await
    }
}
