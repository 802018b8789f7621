//! Contest counters in Redis Cluster or on a single Redis server.
//!
//! A set is one hash. Besides counters and totals, it has a field per producer with the ranges of its applied numbers.
//!
//! A large set also keeps its last writes, so that readers need not read all of it. Each write has a random name, and
//! the field `@>NAME` has the name of the next one and what that one has written. `@head` and `@tail` name the last and
//! the first write. After a fail-over, a reader's last write may be unknown, and it reads all fields again.

use std::time::Duration;

use async_trait::async_trait;
use contests::{EntryNumbers, LedgerEntry};
use futures::future::BoxFuture;
use redis::{FromRedisValue, cmd};
use redis_client::{Client, Script};
use state_base::{ConnectError, Error, measure, read_incarnation};
use uuid::Uuid;

use crate::{
    CounterCursor, CounterPage, CounterSet, CounterStore, VERSION_FIELD, merge_increments,
};

const OPERATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Begins the names of all fields that are neither counters nor totals. No name of a tally begins with it.
const OWN_PREFIX: &str = "@";
/// Field that exists once a set is filled.
const FILLED_FIELD: &str = "@filled";
/// Keys of formats up to 7.
const OLD_KEYS: &str = "{c:*}:g*:[nb]";

/// Applies entries. If the set contains any of them, applies none, and returns the positions of those, from 1.
///
/// Arguments: the number of entries, the producer and number of each, then alternating fields and amounts, and a name
/// for the write. The field `@PRODUCER` is a JSON list with the first and last number of each range, and `@producers` names all producers.
///
/// Redis does not undo a failed script, so this script checks first and writes at the end. Lua's stack holds only some
/// thousand arguments. Counters stop at 2^53, the limit of exact numbers in Lua. Those with
/// [`MAXIMUM_PREFIX`](contests::ledger::MAXIMUM_PREFIX) keep their highest amount.
///
/// `@size` is the number of counters. From 256 on, the last writes are kept: 64 KiB and 8 bytes per counter. Beyond that,
/// reading the whole set costs a reader only a few times as much.
static APPLY_ENTRIES: Script = Script::new(
    "
local function add(list, number)
  local at = #list - 1
  while at > 0 and list[at] > number do at = at - 2 end
  if at > 0 and number <= list[at + 1] then return false end
  local follows, precedes = at > 0 and list[at + 1] == number - 1, list[at + 2] == number + 1
  if follows and precedes then table.remove(list, at + 1) table.remove(list, at + 1)
  elseif follows then list[at + 1] = number
  elseif precedes then list[at + 2] = number
  else table.insert(list, at + 2, number) table.insert(list, at + 2, number) end
  return true
end

local key, count, write = KEYS[1], tonumber(ARGV[1]), table.remove(ARGV)
local ranges, known, newcomers = {}, {}, ''
for i = 1, count do
  local producer = ARGV[2 * i]
  if not ranges[producer] then
    local stored = redis.call('HGET', key, '@' .. producer)
    ranges[producer] = stored and cjson.decode(stored) or {}
    if not stored then newcomers = newcomers .. producer .. ' ' end
  end
  if not add(ranges[producer], tonumber(ARGV[2 * i + 1])) then known[#known + 1] = i end
end
if #known > 0 then return known end

local size, head, tail, kept = unpack(redis.call('HMGET', key, '@size', '@head', '@tail', '@kept'))
size, tail, kept = tonumber(size or 0), tail or write, tonumber(kept or 0)

local writes = {}
local function set(name, value) writes[#writes + 1] = name writes[#writes + 1] = value end
for first = 2 * count + 2, #ARGV, 1000 do
  local names = {}
  for i = first, math.min(first + 999, #ARGV), 2 do names[#names + 1] = ARGV[i] end
  local there = redis.call('HMGET', key, unpack(names))
  for i, name in ipairs(names) do
    local text = ARGV[first + 2 * i - 1]
    local amount, value = tonumber(text), tonumber(there[i] or '0')
    if not amount or not value then return redis.error_reply('the counter or the amount is not a number') end
    local sum = math.max(-2 ^ 53, math.min(2 ^ 53, value + amount))
    if string.byte(name) == 94 then sum = there[i] and math.max(value, amount) or amount end
    if not there[i] and string.byte(name) ~= 31 then size = size + 1 end
    set(name, sum == amount and text or string.format('%d', sum))
  end
end

local expired = {}
if head then
  local link = write .. cjson.encode(writes)
  set('@>' .. head, link)
  kept = kept + #link
  while kept > 65536 + 8 * size and tail ~= head do
    expired[#expired + 1] = '@>' .. tail
    link = redis.call('HGET', key, '@>' .. tail)
    kept, tail = kept - #link, string.sub(link, 1, #write)
  end
end
if size >= 256 then set('@head', write) set('@tail', tail) set('@kept', kept) end
set('@size', size)
for producer, list in pairs(ranges) do set('@' .. producer, cjson.encode(list)) end
if newcomers ~= '' then set('@producers', (redis.call('HGET', key, '@producers') or '') .. newcomers) end

for first = 1, #writes, 1000 do
  redis.call('HSET', key, unpack(writes, first, math.min(first + 999, #writes)))
end
for _, name in ipairs(expired) do redis.call('HDEL', key, name) end
return {}
",
);

/// Returns the writes after a reader's last one, up to about 1 MB. If these are all, it also continues the reader's scan.
///
/// Arguments: the name of that write, and the cursor of the scan, which is empty after its end. Returns whether the page
/// is the first and the last, both arguments for the next page, `@size`, the writes as JSON, and the scanned fields.
static READ_PAGE: Script = Script::new(
    "
local key, write, scan = KEYS[1], ARGV[1], ARGV[2]
local head, size = unpack(redis.call('HMGET', key, '@head', '@size'))
if not head then return {1, 1, '', '', false, {}, redis.call('HGETALL', key)} end
if write ~= head and redis.call('HEXISTS', key, '@>' .. write) == 0 then write, scan = head, '0' end

local changes, bytes, fields = {}, 0, {}
while write ~= head and bytes < 1000000 do
  local link = redis.call('HGET', key, '@>' .. write)
  write, changes[#changes + 1], bytes = string.sub(link, 1, #head), string.sub(link, #head + 1), bytes + #link
end
if write == head and scan ~= '' then
  scan, fields = unpack(redis.call('HSCAN', key, scan, 'MATCH', '[^@]*', 'COUNT', 5000))
  if scan == '0' then scan = '' end
end
return {0, write == head and scan == '' and 1 or 0, write, scan, size, changes, fields}
",
);

/// Reply of [`READ_PAGE`], with lists of type `L`.
type PageReply<L = Vec<String>> = (bool, bool, String, String, Option<usize>, L, L);

/// Returns each producer with its ranges.
static READ_NUMBERS: Script = Script::new(
    "
local found = {}
for producer in string.gmatch(redis.call('HGET', KEYS[1], '@producers') or '', '%S+') do
  found[#found + 1] = {producer, cjson.decode(redis.call('HGET', KEYS[1], '@' .. producer))}
end
return found
",
);

/// Sets a field if another one has reached a number. Arguments: the other field, the number, the field.
static SET_IF_REACHED: Script = Script::new(
    "
if tonumber(redis.call('HGET', KEYS[1], ARGV[1]) or '0') >= tonumber(ARGV[2]) then
  redis.call('HSET', KEYS[1], ARGV[3], 1)
end
",
);

/// Contest counters in Redis.
pub struct RedisCounterStore {
    client: Client,
}

impl RedisCounterStore {
    /// Connects to a server or cluster that evicts no data.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let client = state_base::open_client(url).await?;
        Ok(Self { client })
    }

    /// Applies the time limit and measures the operation.
    fn run_operation<'a, T: 'a>(
        &'a self,
        operation: &'static str,
        work: impl Future<Output = Result<T, impl Into<Error>>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        Box::pin(measure(operation, async {
            match tokio::time::timeout(OPERATION_TIMEOUT, work).await {
                Ok(result) => result.map_err(Into::into),
                Err(_) => Err(Error(format!("no answer within {OPERATION_TIMEOUT:?}"))),
            }
        }))
    }

    /// Runs a script on the hash of a set.
    async fn run_script<T: FromRedisValue>(
        &self,
        script: &Script,
        set: &CounterSet,
        arguments: &[Vec<u8>],
    ) -> Result<T, Error> {
        let keys = [name_key(set)];
        Ok(script.run(&self.client, &keys, arguments).await?)
    }

    /// Applies entries together, unless the set contains some. Returns the positions of those, from 1.
    async fn try_to_apply(
        &self,
        set: &CounterSet,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<usize>, Error> {
        let mut arguments = vec![entries.len().to_string()];
        for entry in entries {
            arguments.push(entry.producer.simple().to_string());
            arguments.push(entry.number.to_string());
        }
        for (field, amount) in merge_increments(entries.iter().copied()) {
            arguments.extend([field, amount.to_string()]);
        }
        arguments.push(Uuid::now_v7().simple().to_string());

        let arguments = Vec::from_iter(arguments.into_iter().map(String::into_bytes));
        self.run_script(&APPLY_ENTRIES, set, &arguments).await
    }
}

fn name_key(set: &CounterSet) -> String {
    format!("{{counts:{}}}:g{}", set.contest, set.generation)
}

#[async_trait]
impl CounterStore for RedisCounterStore {
    async fn apply_entries(
        &self,
        set: &CounterSet,
        entries: &[LedgerEntry],
    ) -> Result<Vec<bool>, Error> {
        let apply = async {
            let mut is_new = vec![true; entries.len()];
            loop {
                let new = Vec::from_iter((0..entries.len()).filter(|at| is_new[*at]));
                if new.is_empty() {
                    return Ok::<_, Error>(is_new);
                }

                let selected = Vec::from_iter(new.iter().map(|at| &entries[*at]));
                let known = self.try_to_apply(set, &selected).await?;
                if known.is_empty() {
                    return Ok(is_new);
                }

                for position in known {
                    is_new[new[position - 1]] = false;
                }
            }
        };

        self.run_operation("tally_apply", apply).await
    }

    async fn read_numbers(&self, set: &CounterSet) -> Result<EntryNumbers, Error> {
        let read = self.run_script(&READ_NUMBERS, set, &[]);
        let found: Vec<(String, Vec<u64>)> = self.run_operation("tally_remembered", read).await?;

        let mut numbers = EntryNumbers::default();
        for (producer, ranges) in found {
            let producer = producer
                .parse()
                .map_err(|_| Error("the counters name an invalid producer".to_owned()))?;
            for [first, last] in ranges.as_chunks().0 {
                numbers.insert(producer, *first..=*last);
            }
        }
        Ok(numbers)
    }

    async fn mark_filled(&self, set: &CounterSet, entries: u64) -> Result<(), Error> {
        let arguments = [VERSION_FIELD, &entries.to_string(), FILLED_FIELD].map(Vec::from);
        let mark = self.run_script(&SET_IF_REACHED, set, &arguments);
        self.run_operation("tally_filled", mark).await
    }

    async fn read_version(&self, set: &CounterSet) -> Result<Option<u64>, Error> {
        let (key, mut get) = (name_key(set), cmd("HMGET"));
        let read = self
            .client
            .run(&key, get.arg(&key).arg(&[VERSION_FIELD, FILLED_FIELD]));
        let (version, filled): (Option<u64>, Option<u8>) =
            self.run_operation("tally_version", read).await?;
        Ok(filled.and(Some(version.unwrap_or(0))))
    }

    async fn read_page(
        &self,
        set: &CounterSet,
        after: &CounterCursor,
    ) -> Result<CounterPage, Error> {
        let arguments = [&after.change, &after.field].map(|part| part.as_bytes().to_vec());
        let read = self.run_script(&READ_PAGE, set, &arguments);
        let (is_first, is_last, change, field, size, changes, scanned): PageReply =
            self.run_operation("tally_counts", read).await?;

        let invalid = || Error("a counter is not a number".to_owned());
        let written = changes.iter().map(|json| serde_json::from_str(json).ok());
        let mut fields = Vec::new();
        for texts in written.chain([Some(scanned)]) {
            let mut texts = texts.ok_or_else(invalid)?.into_iter();
            while let Some((field, amount)) = texts.next().zip(texts.next()) {
                if !field.starts_with(OWN_PREFIX) {
                    fields.push((field, amount.parse().map_err(|_| invalid())?));
                }
            }
        }

        Ok(CounterPage {
            is_first,
            is_last,
            fields,
            size,
            cursor: CounterCursor { change, field },
        })
    }

    async fn read_counter(&self, set: &CounterSet, counter: &str) -> Result<i64, Error> {
        let (key, mut get) = (name_key(set), cmd("HGET"));
        let read = self.client.run(&key, get.arg(&key).arg(counter));
        let amount: Option<i64> = self.run_operation("tally_counts", read).await?;
        Ok(amount.unwrap_or(0))
    }

    async fn delete_set(&self, set: &CounterSet) -> Result<(), Error> {
        let (key, mut unlink) = (name_key(set), cmd("UNLINK"));
        let delete = self.client.run(&key, unlink.arg(&key));
        self.run_operation("tally_drop", delete).await
    }

    async fn delete_old_formats(&self) -> Result<(), Error> {
        for master in self.client.list_masters().await? {
            let mut cursor = 0_u64;
            loop {
                let mut scan = cmd("SCAN");
                scan.arg(cursor).arg(&["MATCH", OLD_KEYS, "COUNT", "1000"]);
                let (next, keys): (u64, Vec<String>) = self.client.run_on(&master, &scan).await?;
                for key in keys {
                    self.client.run::<()>(&key, cmd("UNLINK").arg(&key)).await?;
                }

                cursor = next;
                if cursor == 0 {
                    break;
                }
            }
        }
        Ok(())
    }

    async fn read_incarnation(&self) -> Result<String, Error> {
        self.run_operation("tally_incarnation", read_incarnation(&self.client))
            .await
    }

    async fn find_write_refusal(&self) -> Option<String> {
        state_base::find_write_refusal(&self.client).await
    }

    async fn check_ready(&self) -> Result<(), Error> {
        let read = read_incarnation(&self.client);
        self.run_operation("tally_ready", read).await.map(drop)
    }
}
