//! Contest counters in Redis Cluster or on a single Redis server.
//!
//! A slot is a hash of counters and a sorted set of applied parts with their times. Both are in the same Redis slot,
//! and a single script changes both.

mod grouping;

use std::{collections::HashMap, time::Duration};

use async_trait::async_trait;
use contests::{LedgerEntry, standings::Counts};
use futures::future::{BoxFuture, try_join_all};
use jiff::Timestamp;
use redis::cmd;
use redis_client::{Client, Script};
use state_base::{ConnectError, Error, measure, read_incarnation};
use uuid::Uuid;

use self::grouping::{EntryGroup, GroupedEntry};
use crate::{
    AppliedPart, CounterSlot, CounterStore, EntryOutcome, VERSION_FIELD, collect_counts,
    list_increments,
};

const OPERATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Limit of a script's arguments. More would block the server for long, and Lua's stack holds only some thousands.
const MAX_ARGUMENTS: usize = 1_000;
/// Maximum number of fields in a part of an entry. Each field takes two arguments; the others are the deadline, the
/// number of parts, and one part.
const MAX_FIELDS: usize = (MAX_ARGUMENTS - 3) / 2;

/// Applies entries of a slot, or one part of a large entry. If any of them was already applied, applies none.
///
/// Keys: counters, applied parts. Arguments: deadline in milliseconds, number of parts, the parts, then alternating
/// fields and amounts. Returns one of:
///
/// - 0: applied.
/// - 1, and for each part the milliseconds since it was applied, or -1 if it was not.
/// - 2: the deadline has passed.
///
/// Redis does not undo a failed script, so this script checks first and writes at the end, in few commands, because
/// each command is replicated. Counters stop at 2^53, the limit of exact numbers in Lua. Those with
/// [`MAXIMUM_PREFIX`](contests::ledger::MAXIMUM_PREFIX) keep their highest amount.
static APPLY_ENTRIES: Script = Script::new(
    "
local time = redis.call('TIME')
local now = tonumber(time[1]) * 1000 + math.floor(tonumber(time[2]) / 1000)
local count = tonumber(ARGV[2])
local since, known = {1}, false
for i = 1, count do
  local at = redis.call('ZSCORE', KEYS[2], ARGV[2 + i])
  since[i + 1] = at and math.max(0, now - tonumber(at)) or -1
  known = known or at
end
if known then return since end
if now > tonumber(ARGV[1]) then return {2} end
local kind = redis.call('TYPE', KEYS[1]).ok
if kind ~= 'hash' and kind ~= 'none' then return redis.error_reply('the key of counters holds a ' .. kind) end
if #ARGV > 1000 or (#ARGV - count) % 2 ~= 0 then return redis.error_reply('wrong number of arguments') end
local names, sums, members = {}, {}, {}
for i = count + 3, #ARGV, 2 do names[#names + 1] = ARGV[i] end
local there = redis.call('HMGET', KEYS[1], unpack(names))
for i, name in ipairs(names) do
  local amount, value = tonumber(ARGV[count + 2 + 2 * i]), tonumber(there[i] or '0')
  if not amount or not value then return redis.error_reply('the counter or the amount is not a number') end
  local sum = math.max(-2 ^ 53, math.min(2 ^ 53, value + amount))
  if string.sub(name, 1, 1) == '^' then sum = there[i] and math.max(value, amount) or amount end
  sums[2 * i - 1], sums[2 * i] = name, string.format('%.0f', sum)
end
for i = 1, count do members[2 * i - 1], members[2 * i] = string.format('%.0f', now), ARGV[2 + i] end
redis.call('HSET', KEYS[1], unpack(sums))
redis.call('ZADD', KEYS[2], unpack(members))
return {0}
",
);

/// Outcome of the entry at a position of the input.
#[derive(Clone, Copy)]
struct PositionedOutcome {
    position: usize,
    outcome: EntryOutcome,
}

/// Contest counters in Redis.
pub struct RedisCounterStore {
    client: Client,
}

impl RedisCounterStore {
    /// Connects to a server or cluster that evicts no data.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        Ok(Self {
            client: state_base::open_client(url).await?,
        })
    }

    /// Applies the time limit and measures the operation.
    fn run_operation<'a, T: 'a>(
        &'a self,
        operation: &'static str,
        work: impl Future<Output = Result<T, Error>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        Box::pin(async move {
            let late = |_| {
                Error(format!(
                    "no answer within {} s",
                    OPERATION_TIMEOUT.as_secs()
                ))
            };
            measure(operation, async {
                tokio::time::timeout(OPERATION_TIMEOUT, work)
                    .await
                    .map_err(late)?
            })
            .await
        })
    }

    /// Applies a group in a single call. If some entries were already applied, applies the others singly. A group
    /// without parts is one large entry, which takes several calls.
    async fn apply_group(
        &self,
        generation: u32,
        group: EntryGroup<'_>,
        until: i64,
    ) -> Result<Vec<PositionedOutcome>, Error> {
        let answers = if group.parts.is_empty() {
            vec![None; group.entries.len()]
        } else {
            let fields: Vec<_> = group.fields.into_iter().collect();
            self.call_script(
                &counter_slot(generation, group.entries[0].entry),
                &group.parts,
                &fields,
                until,
            )
            .await?
        };
        let apply = group.entries.iter().zip(answers).map(
            |(&GroupedEntry { position, entry }, answer)| async move {
                let outcome = match answer {
                    Some(outcome) => outcome,
                    None => self.apply_entry(generation, entry, until).await?,
                };
                Ok::<_, Error>(PositionedOutcome { position, outcome })
            },
        );
        try_join_all(apply).await
    }

    async fn apply_entry(
        &self,
        generation: u32,
        entry: &LedgerEntry,
        until: i64,
    ) -> Result<EntryOutcome, Error> {
        let slot = counter_slot(generation, entry);
        let all: Vec<_> = list_increments(entry).collect();
        let mut result = EntryOutcome::AlreadyApplied(Duration::MAX);
        // The version grows with the last part. If a part fails, the caller applies the entry again later.
        for (number, fields) in all.chunks(MAX_FIELDS).enumerate() {
            let part = AppliedPart {
                batch: entry.batch,
                part: u16::try_from(number).unwrap_or(u16::MAX),
            };
            let applied = self.call_script(&slot, &[part], fields, until).await?[0];
            // Never `None`, because the call has no other part.
            let applied = applied.unwrap_or(EntryOutcome::TooLate);
            result = match (result, applied) {
                (_, EntryOutcome::TooLate) => return Ok(EntryOutcome::TooLate),
                (EntryOutcome::AlreadyApplied(since), EntryOutcome::AlreadyApplied(other)) => {
                    EntryOutcome::AlreadyApplied(since.min(other))
                }
                _ => EntryOutcome::Applied,
            };
        }
        Ok(result)
    }

    /// Calls the script and returns the result per part. `None`: not applied, because another part already was.
    async fn call_script(
        &self,
        slot: &CounterSlot,
        parts: &[AppliedPart],
        fields: &[(String, i64)],
        until: i64,
    ) -> Result<Vec<Option<EntryOutcome>>, Error> {
        let mut arguments: Vec<Vec<u8>> = Vec::with_capacity(2 + parts.len() + 2 * fields.len());
        arguments.extend([
            until.to_string().into_bytes(),
            parts.len().to_string().into_bytes(),
        ]);
        arguments.extend(parts.iter().copied().map(encode_part));
        arguments.extend(
            fields
                .iter()
                .flat_map(|(name, amount)| [name.clone().into(), amount.to_string().into()]),
        );
        let answer: Vec<i64> = APPLY_ENTRIES
            .run(
                &self.client,
                &[counters_key(slot), parts_key(slot)],
                &arguments,
            )
            .await?;
        Ok(match answer.as_slice() {
            [0] => vec![Some(EntryOutcome::Applied); parts.len()],
            [1, since @ ..] if since.len() == parts.len() => {
                let already = |since: &i64| {
                    u64::try_from(*since)
                        .ok()
                        .map(Duration::from_millis)
                        .map(EntryOutcome::AlreadyApplied)
                };
                since.iter().map(already).collect()
            }
            [2] => vec![Some(EntryOutcome::TooLate); parts.len()],
            _ => {
                return Err(Error(
                    "unexpected answer of the script that applies entries".to_owned(),
                ));
            }
        })
    }
}

fn counter_slot(generation: u32, entry: &LedgerEntry) -> CounterSlot {
    CounterSlot {
        contest: entry.contest.clone(),
        generation,
        slot: entry.slot,
    }
}

fn counters_key(slot: &CounterSlot) -> String {
    format!(
        "{{c:{}:{}}}:g{}:n",
        slot.contest, slot.slot, slot.generation
    )
}

fn parts_key(slot: &CounterSlot) -> String {
    format!(
        "{{c:{}:{}}}:g{}:b",
        slot.contest, slot.slot, slot.generation
    )
}

fn encode_part(part: AppliedPart) -> Vec<u8> {
    let mut bytes = part.batch.as_bytes().to_vec();
    bytes.extend_from_slice(&part.part.to_be_bytes());
    bytes
}

fn decode_part(bytes: &[u8]) -> Option<AppliedPart> {
    let (batch, part) = bytes.split_at_checked(16)?;
    Some(AppliedPart {
        batch: Uuid::from_slice(batch).ok()?,
        part: u16::from_be_bytes(part.try_into().ok()?),
    })
}

#[async_trait]
impl CounterStore for RedisCounterStore {
    /// Applies all groups concurrently. Entries of the same slot share a script call, because many add to the same
    /// counters. A large entry needs several calls.
    async fn apply_entries(
        &self,
        generation: u32,
        entries: &[LedgerEntry],
        until: Timestamp,
    ) -> Result<Vec<EntryOutcome>, Error> {
        let until = until.as_millisecond();
        let groups = grouping::group_entries(entries).into_iter();
        let applying = groups.map(|group| self.apply_group(generation, group, until));
        let mut outcomes = self
            .run_operation("tally_apply", try_join_all(applying))
            .await?
            .concat();
        outcomes.sort_unstable_by_key(|outcome| outcome.position);
        Ok(outcomes
            .into_iter()
            .map(|positioned| positioned.outcome)
            .collect())
    }

    async fn read_version(&self, slot: &CounterSlot) -> Result<u64, Error> {
        let key = counters_key(slot);
        let read = async {
            let version: Option<u64> = self
                .client
                .run(&key, cmd("HGET").arg(&key).arg(VERSION_FIELD))
                .await?;
            Ok(version.unwrap_or(0))
        };
        self.run_operation("tally_version", read).await
    }

    async fn read_counts(&self, slot: &CounterSlot) -> Result<Counts, Error> {
        let key = counters_key(slot);
        let read = async {
            Ok(self
                .client
                .run::<HashMap<String, i64>>(&key, cmd("HGETALL").arg(&key))
                .await?)
        };
        Ok(collect_counts(
            self.run_operation("tally_counts", read).await?.into_iter(),
        ))
    }

    async fn list_applied_parts(
        &self,
        slot: &CounterSlot,
        before: Timestamp,
        limit: usize,
    ) -> Result<Vec<AppliedPart>, Error> {
        let read = async {
            let key = parts_key(slot);
            let mut command = cmd("ZRANGEBYSCORE");
            command
                .arg(&key)
                .arg("-inf")
                .arg(before.as_millisecond())
                .arg("LIMIT")
                .arg(0)
                .arg(limit);
            let found: Vec<Vec<u8>> = self.client.run(&key, &command).await?;
            Ok(found
                .iter()
                .filter_map(|bytes| decode_part(bytes))
                .collect())
        };
        self.run_operation("tally_remembered", read).await
    }

    async fn forget_parts(&self, slot: &CounterSlot, parts: &[AppliedPart]) -> Result<(), Error> {
        let forget = async {
            let key = parts_key(slot);
            for chunk in parts.chunks(500) {
                let chunk: Vec<Vec<u8>> = chunk.iter().copied().map(encode_part).collect();
                self.client
                    .run::<()>(&key, cmd("ZREM").arg(&key).arg(chunk))
                    .await?;
            }
            Ok(())
        };
        self.run_operation("tally_forget", forget).await
    }

    async fn delete_slot(&self, slot: &CounterSlot) -> Result<(), Error> {
        let keys = [counters_key(slot), parts_key(slot)];
        self.run_operation("tally_drop", async {
            Ok(self.client.run(&keys[0], cmd("UNLINK").arg(&keys)).await?)
        })
        .await
    }

    async fn read_incarnation(&self) -> Result<String, Error> {
        self.run_operation("tally_incarnation", read_incarnation(&self.client))
            .await
    }

    async fn find_write_refusal(&self) -> Option<String> {
        state_base::find_write_refusal(&self.client).await
    }

    async fn check_ready(&self) -> Result<(), Error> {
        self.run_operation("tally_ready", async {
            read_incarnation(&self.client).await.map(drop)
        })
        .await
    }
}
