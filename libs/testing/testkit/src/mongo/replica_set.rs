//! A replica set whose primary tests kill and pause.

use mongodb::bson::doc;

use super::node::{Node, SET_NAME, START_TIMEOUT, form_set};
use crate::{Folder, Process, free_port, programs, until};

/// A replica set of MongoDB. Its members are numbered from 0.
#[derive(Debug)]
pub struct MongoReplicaSet {
    members: Vec<Node>,
    _folder: Folder,
}

impl MongoReplicaSet {
    /// Starts a replica set for one test. Returns `None`, and reports a skipped test, if MongoDB is not installed.
    ///
    /// # Panics
    /// If the members do not start, or elect no primary.
    pub async fn start(members: usize) -> Option<Self> {
        let [mongod] = programs::find_programs(["mongod"])?;
        let folder = Folder::for_server("mongo-set");
        let members: Vec<Node> = (0..members)
            .map(|_| Node::start_mongod(&mongod, free_port(), folder.path(), SET_NAME, &[]))
            .collect();
        form_set(SET_NAME, &members).await;
        for member in &members {
            member.await_role(&["isWritablePrimary", "secondary"]).await;
        }
        let set = Self {
            members,
            _folder: folder,
        };
        set.find_primary(None).await;
        Some(set)
    }

    /// Returns the URL of a database, which names all members.
    pub fn url(&self, database: &str) -> String {
        let members: Vec<String> = self.members.iter().map(Node::address).collect();
        format!(
            "mongodb://{}/{database}?replicaSet={SET_NAME}",
            members.join(",")
        )
    }

    /// Kills the primary by SIGKILL, waits until another member replaces it, and returns its number.
    ///
    /// # Panics
    /// If no other member becomes primary.
    pub async fn kill_primary(&self) -> usize {
        self.replace_primary(Process::kill).await
    }

    /// Pauses the primary by SIGSTOP, waits until another member replaces it, and returns its number.
    ///
    /// # Panics
    /// If a member is down, or no other member becomes primary.
    pub async fn pause_primary(&self) -> usize {
        self.await_replication().await;
        self.replace_primary(Process::pause).await
    }

    /// Restarts a killed member on its data, and waits until it serves.
    pub async fn restart(&self, member: usize) {
        self.members[member].process.restart();
        self.members[member]
            .await_role(&["isWritablePrimary", "secondary"])
            .await;
    }

    /// Resumes a member by SIGCONT. It may act as primary for a moment until it hears of the election.
    pub fn resume(&self, member: usize) {
        self.members[member].process.resume();
    }

    /// Waits until a write reaches all members. A member calls itself a secondary before it copies anything. If its
    /// first query goes to a paused primary, it waits for at least a minute, in which no write gets a majority.
    async fn await_replication(&self) {
        let members = i32::try_from(self.members.len()).expect("a few members");
        let concern = doc! { "w": members, "wtimeout": 5_000 };
        let note =
            doc! { "appendOplogNote": 1, "data": { "msg": "test" }, "writeConcern": concern };
        let copied = until("a write on all members", START_TIMEOUT, || async {
            let answer = self.members[self.find_primary(None).await]
                .run_command(note.clone())
                .await?;
            answer
                .get("writeConcernError")
                .map_or(Ok(()), |error| Err(error.to_string()))
        });
        copied.await.unwrap_or_else(|e| panic!("{e}"));
    }

    async fn replace_primary(&self, stop: impl Fn(&Process)) -> usize {
        let primary = self.find_primary(None).await;
        stop(&self.members[primary].process);
        self.find_primary(Some(primary)).await;
        primary
    }

    /// Waits until a member other than `stopped` is primary, and returns its number.
    async fn find_primary(&self, stopped: Option<usize>) -> usize {
        let found = until("a primary", START_TIMEOUT, || async {
            let mut last = "no member runs".to_owned();
            for (number, member) in self
                .members
                .iter()
                .enumerate()
                .filter(|(number, _)| Some(*number) != stopped)
            {
                match member.check_role(&["isWritablePrimary"]).await {
                    Ok(()) => return Ok(number),
                    Err(error) => last = error,
                }
            }
            Err(last)
        });
        found.await.unwrap_or_else(|e| panic!("{e}"))
    }
}
