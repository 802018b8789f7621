//! Lua scripts for the facts and leases of tasks.

use redis_client::Script;

/// Adds facts to a task and increases its version by the number of changes. Arguments: alternating members and values.
/// A value is a precedence of 20 digits, followed by the fact. The value with the higher precedence is kept; if equal,
/// the stored value. Redis does not undo a failed script, so this script reads first and writes once at the end.
/// Returns a code, and the positions of the facts that it has taken, from 0. The code is 1 if the task has no other facts
/// than these, also if they are repeated, otherwise 0. It is 2, and nothing changes, if the task is purged.
///
/// A hash with 100 fields or more gets the field `last`: its highest revision, a slash, and the version at which that was
/// true. In stored data of format 6, the version may have grown without it. A smaller
/// hash has about 16 revisions at most, so it is read whole.
pub(super) static ADD_FACTS: Script = Script::new(
    "
if redis.call('HEXISTS', KEYS[1], 'purged') == 1 then return {2, {}} end
local best, changed, stored, taken = {}, 0, {}, {}
for i = 1, #ARGV, 2 do
  local member, value = ARGV[i], ARGV[i + 1]
  local there = best[member] or redis.call('HGET', KEYS[1], member)
  stored[member] = true
  if not there or string.sub(value, 1, 20) > string.sub(there, 1, 20) then
    if not best[member] then changed = changed + 1 end
    best[member] = value
    taken[#taken + 1] = (i - 1) / 2
  end
end
local function has_only_these()
  local members = 0
  for _ in pairs(stored) do members = members + 1 end
  return redis.call('HLEN', KEYS[1]) == members + 1 + redis.call('HEXISTS', KEYS[1], 'last') and 1 or 0
end
if changed == 0 then return {has_only_these(), taken} end
local old_version = redis.call('HGET', KEYS[1], 'version') or '0'
local version = string.format('%.0f', tonumber(old_version) + changed)
local fields = {'version', version}
for member, value in pairs(best) do
  fields[#fields + 1] = member
  fields[#fields + 1] = value
end
if redis.call('HLEN', KEYS[1]) >= 100 then
  local last, noted_version = string.match(redis.call('HGET', KEYS[1], 'last') or '', '(%d+)/(%d+)')
  local members = noted_version == old_version and {last} or redis.call('HKEYS', KEYS[1])
  for member in pairs(best) do members[#members + 1] = member end
  local highest = 0
  for _, member in ipairs(members) do highest = math.max(highest, tonumber(string.match(member, '^%d+') or '0')) end
  fields[#fields + 1] = 'last'
  fields[#fields + 1] = string.format('%d/%s', highest, version)
end
redis.call('HSET', KEYS[1], unpack(fields))
return {has_only_these(), taken}
",
);

/// Reads the version and the facts about the last revisions. Arguments: the number of revisions, and all types of facts.
/// Returns 0 and alternating fields and values; or 1 and the whole hash, if its field `last` is missing or outdated.
pub(super) static READ_RECENT: Script = Script::new(
    "
local version = redis.call('HGET', KEYS[1], 'version')
local last, noted_version = string.match(redis.call('HGET', KEYS[1], 'last') or '', '(%d+)/(%d+)')
if not last or noted_version ~= version then return {1, redis.call('HGETALL', KEYS[1])} end
local members = {'version'}
for revision = math.max(last - ARGV[1] + 1, 1), tonumber(last) do
  for i = 2, #ARGV do members[#members + 1] = string.format('%06d/%s', revision, ARGV[i]) end
end
local fields = {}
for i, value in ipairs(redis.call('HMGET', KEYS[1], unpack(members))) do
  if value then
    fields[#fields + 1] = members[i]
    fields[#fields + 1] = value
  end
end
return {0, fields}
",
);

/// Replaces the facts of a task by a marker. Argument: its lifetime in seconds. The marker has no key of its own, because
/// Redis refuses a script with several keys while their slot moves.
pub(super) static MARK_PURGED: Script = Script::new(
    "
redis.call('DEL', KEYS[1])
redis.call('HSET', KEYS[1], 'purged', 1)
return redis.call('EXPIRE', KEYS[1], ARGV[1])
",
);

/// Removes the facts about some revisions. Arguments: the revisions, with six digits each.
pub(super) static REMOVE_REVISIONS: Script = Script::new(
    "
local revisions, removed = {}, 0
for _, revision in ipairs(ARGV) do revisions[revision] = true end
for _, member in ipairs(redis.call('HKEYS', KEYS[1])) do
  if revisions[string.sub(member, 1, 6)] then removed = removed + redis.call('HDEL', KEYS[1], member) end
end
if removed > 0 then redis.call('HINCRBY', KEYS[1], 'version', 1) end
return removed
",
);

/// Acquires a lease. Keys: lease, epoch. Arguments: holder, milliseconds. Returns 0 if the lease is taken, otherwise
/// the new epoch, as a negative number if the previous holder did not release its lease. The stored epoch is positive
/// until the lease is released, and negative afterwards. An epoch is never below the clock in milliseconds, so epochs
/// grow even if the last one was lost in a fail-over, or expired after an hour.
pub(super) static ACQUIRE_LEASE: Script = Script::new(
    "
if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
local now = redis.call('TIME')
local clock = tonumber(now[1]) * 1000 + math.floor(tonumber(now[2]) / 1000)
local last = tonumber(redis.call('GET', KEYS[2]) or '0')
local epoch = math.max(math.abs(last) + 1, clock)
local text = string.format('%.0f', epoch)
redis.call('SET', KEYS[2], text, 'PX', 3600000 + tonumber(ARGV[2]))
redis.call('SET', KEYS[1], text .. '/' .. ARGV[1], 'NX', 'PX', ARGV[2])
if last > 0 then return -epoch end
return epoch
",
);

/// Extends a lease, unless it was lost. Keys: lease, epoch. Arguments: epoch/holder, milliseconds.
pub(super) static RENEW_LEASE: Script = Script::new(
    "
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('PEXPIRE', KEYS[2], 3600000 + tonumber(ARGV[2]))
return redis.call('PEXPIRE', KEYS[1], ARGV[2])
",
);

/// Releases a lease, unless it was lost. Keys: lease, epoch. Arguments: epoch/holder, epoch.
pub(super) static RELEASE_LEASE: Script = Script::new(
    "
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[2], '-' .. ARGV[2], 'PX', 3600000)
return redis.call('DEL', KEYS[1])
",
);
