//! Moves a slot with its keys from one master to another, as `redis-cli --cluster reshard` does.

use tokio::sync::MutexGuard;

use super::{NODE_COUNT, RedisCluster, contains_slot};

/// Keys per `MIGRATE`.
const KEYS_PER_MIGRATE: &str = "100";
/// Time-out of a `MIGRATE`, in milliseconds.
const MIGRATE_TIMEOUT: &str = "900";

/// A slot that moves from one master to another. Until the move is finished, commands for keys that have moved are
/// answered with `ASK`.
#[derive(Debug)]
pub struct SlotMove<'a> {
    cluster: &'a RedisCluster,
    /// Number of the slot.
    pub slot: String,
    /// Node that has the slot.
    pub from: usize,
    /// Node that will have the slot.
    pub to: usize,
    _lock: MutexGuard<'a, ()>,
}

/// A master as it sees itself; other nodes learn of a move a moment later.
struct Master {
    node: usize,
    id: String,
    owns_slot: bool,
    /// True if an interrupted move has left keys here.
    is_importing: bool,
}

impl RedisCluster {
    /// Moves the slot of `key`, with all its keys, to another master while clients use them.
    ///
    /// # Errors
    /// If a node does not respond. The slot may be half moved then; another call for the same key completes the move.
    pub async fn move_slot(&self, key: &str) -> Result<(), String> {
        let moving = self.start_slot_move(key).await?;
        moving.move_keys().await?;
        moving.finish().await
    }

    /// Waits until no other slot moves, and prepares both masters. No key has moved yet.
    ///
    /// # Errors
    /// If a node does not respond, or the slot has no master.
    pub async fn start_slot_move(&self, key: &str) -> Result<SlotMove<'_>, String> {
        assert!(
            !self.processes.is_empty(),
            "the lock does not reach other tests; move slots in a cluster of your own"
        );

        let lock = self.slot_moves.lock().await;
        let slot = self.ask_any_node(&["CLUSTER", "KEYSLOT", key]).await?;
        let masters = self.list_masters(&slot).await?;
        let from = masters
            .iter()
            .find(|master| master.owns_slot)
            .ok_or_else(|| format!("slot {slot} has no master"))?;

        let others = masters.iter().filter(|master| !master.owns_slot);
        let next = others.min_by_key(|master| {
            (
                !master.is_importing,
                (master.node + NODE_COUNT - from.node) % NODE_COUNT,
            )
        });
        let to = next.ok_or("the cluster has only one master")?;

        self.ask(
            to.node,
            &["CLUSTER", "SETSLOT", &slot, "IMPORTING", &from.id],
        )
        .await?;
        self.ask(
            from.node,
            &["CLUSTER", "SETSLOT", &slot, "MIGRATING", &to.id],
        )
        .await?;

        Ok(SlotMove {
            cluster: self,
            slot,
            from: from.node,
            to: to.node,
            _lock: lock,
        })
    }

    async fn list_masters(&self, slot: &str) -> Result<Vec<Master>, String> {
        let number: u16 = slot.parse().map_err(|_| format!("not a slot: {slot}"))?;
        let mut masters = Vec::new();

        for node in (0..NODE_COUNT).filter(|node| self.is_running(*node)) {
            let view = self.ask(node, &["CLUSTER", "NODES"]).await?;
            let own = view.lines().find(|line| line.contains("myself,master"));
            let Some(fields) = own.map(|line| line.split(' ').collect::<Vec<_>>()) else {
                continue;
            };

            masters.push(Master {
                node,
                id: fields[0].to_owned(),
                owns_slot: fields
                    .iter()
                    .skip(8)
                    .any(|range| contains_slot(range, number)),
                is_importing: view.contains(&format!("[{slot}-<-")),
            });
        }

        Ok(masters)
    }
}

impl SlotMove<'_> {
    /// Moves all current keys of the slot.
    ///
    /// # Errors
    /// If one of the two masters does not respond.
    pub async fn move_keys(&self) -> Result<(), String> {
        let to = self.cluster.ports[self.to].to_string();
        loop {
            let keys = self
                .cluster
                .ask(
                    self.from,
                    &["CLUSTER", "GETKEYSINSLOT", &self.slot, KEYS_PER_MIGRATE],
                )
                .await?;
            if keys.is_empty() {
                return Ok(());
            }

            let mut command = vec![
                "MIGRATE",
                "127.0.0.1",
                &to,
                "",
                "0",
                MIGRATE_TIMEOUT,
                "REPLACE",
                "KEYS",
            ];
            command.extend(keys.lines());
            self.cluster.ask(self.from, &command).await?;
        }
    }

    /// Makes the new master the owner of the slot. The old one must have no keys left.
    ///
    /// # Errors
    /// If one of the two masters does not respond.
    pub async fn finish(self) -> Result<(), String> {
        let id = self.cluster.ask(self.to, &["CLUSTER", "MYID"]).await?;
        // The new owner first: if the second command fails, it informs the other nodes.
        for node in [self.to, self.from] {
            self.cluster
                .ask(node, &["CLUSTER", "SETSLOT", &self.slot, "NODE", &id])
                .await?;
        }
        Ok(())
    }
}
