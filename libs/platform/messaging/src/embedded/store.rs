//! Messages in the embedded database.

use std::collections::HashMap;

use ::embedded::rusqlite::{
    self, Connection, OptionalExtension, Row as SqlRow, Transaction, params,
};
use jiff::Timestamp;

use crate::message::read_tenant;
use crate::processor::DeliveryCounters;
use crate::topology::{self, CRASH_DELAY, Delay, MIN_SUSPECT_REDELIVERIES, QueueSet};
use crate::{DeadLetter, DeadLetterError, Message, Route};

pub(super) const SCHEMA: &str = "
    CREATE TABLE IF NOT EXISTS bus_messages (
        seq INTEGER PRIMARY KEY,
        queue TEXT NOT NULL,
        due INTEGER, -- milliseconds since 1970; null: immediately
        id TEXT NOT NULL,
        kind TEXT NOT NULL,
        body BLOB NOT NULL,
        headers TEXT NOT NULL, -- a JSON object of strings
        retries INTEGER NOT NULL,
        panics INTEGER NOT NULL,
        redeliveries INTEGER NOT NULL
    ) STRICT;
    CREATE TABLE IF NOT EXISTS bus_alone ( -- messages that are or were handled alone
        seq INTEGER PRIMARY KEY,
        deaths INTEGER NOT NULL, -- of the process while handling the message
        begun INTEGER NOT NULL -- 1: being handled; if still set at a start, the message killed the process
    ) STRICT;
    CREATE TABLE IF NOT EXISTS bus_dead_letters (
        seq INTEGER PRIMARY KEY,
        queue TEXT NOT NULL,
        reason TEXT NOT NULL,
        time TEXT NOT NULL, -- RFC 3339
        id TEXT NOT NULL,
        kind TEXT NOT NULL,
        body BLOB NOT NULL,
        headers TEXT NOT NULL
    ) STRICT;
";

/// Message in a queue.
#[derive(Debug, Clone)]
pub(super) struct StoredMessage {
    pub(super) seq: i64,
    pub(super) queue: &'static QueueSet,
    pub(super) due: Option<Timestamp>,
    pub(super) message: Message,
    pub(super) counters: DeliveryCounters,
}

/// New values of a postponed message.
#[derive(Debug, Clone, Copy)]
pub(super) struct Postponement {
    pub(super) seq: i64,
    pub(super) due: Timestamp,
    pub(super) counters: DeliveryCounters,
}

/// Waiting message or dead letter, with its route on another bus.
#[derive(Debug)]
pub(super) struct MovableMessage {
    pub(super) seq: i64,
    pub(super) route: Route,
    pub(super) message: Message,
}

const COLUMNS: usize = 10;
/// Statements that insert a message into 1, 2 or 3 queues. A single statement is atomic without a savepoint. The
/// assertion below ensures that a fact can be inserted into all task queues.
const INSERT_STATEMENTS: [&str; 3] = [
    "INSERT INTO bus_messages VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
    "INSERT INTO bus_messages VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?), (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
    "INSERT INTO bus_messages VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?), (?, ?, ?, ?, ?, ?, ?, ?, ?, ?),
        (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
];
const _: () = assert!(INSERT_STATEMENTS.len() >= topology::TASK_QUEUES.len());

/// Inserts a message into all its queues with a single statement.
pub(super) fn insert(tx: &Transaction<'_>, rows: &[StoredMessage]) -> rusqlite::Result<()> {
    let Some(sql) = rows
        .len()
        .checked_sub(1)
        .and_then(|n| INSERT_STATEMENTS.get(n))
    else {
        return Ok(());
    };

    let mut statement = tx.prepare_cached(sql)?;
    for (
        n,
        StoredMessage {
            seq,
            queue,
            due,
            message,
            counters,
        },
    ) in rows.iter().enumerate()
    {
        let due = due.map(Timestamp::as_millisecond);
        let headers = encode_headers(message);
        let Message { id, kind, body, .. } = message;
        let DeliveryCounters {
            postponements,
            panics,
            redeliveries,
            ..
        } = counters;
        let body = body.as_ref();

        let values = params![
            seq,
            queue.name,
            due,
            id,
            kind,
            body,
            headers,
            postponements,
            panics,
            redeliveries
        ];
        for (column, value) in values.iter().enumerate() {
            statement.raw_bind_parameter(n * COLUMNS + column + 1, value)?;
        }
    }
    statement.raw_execute().map(drop)
}

pub(super) fn delete(tx: &Transaction<'_>, seqs: &[i64]) -> rusqlite::Result<()> {
    let mut statement = tx.prepare_cached("DELETE FROM bus_messages WHERE seq = ?")?;
    seqs.iter()
        .try_for_each(|seq| statement.execute([seq]).map(drop))
}

/// Stores the due times and counters of postponed messages.
pub(super) fn postpone(tx: &Transaction<'_>, messages: &[Postponement]) -> rusqlite::Result<()> {
    let sql = "UPDATE bus_messages SET due = ?2, retries = ?3, panics = ?4, redeliveries = ?5 WHERE seq = ?1";
    let mut statement = tx.prepare_cached(sql)?;
    for Postponement { seq, due, counters } in messages {
        let DeliveryCounters {
            postponements,
            panics,
            redeliveries,
            ..
        } = counters;
        statement.execute(params![
            seq,
            due.as_millisecond(),
            postponements,
            panics,
            redeliveries
        ])?;
    }
    Ok(())
}

/// Stores that a message is about to be handled alone.
pub(super) fn begin_alone(tx: &Transaction<'_>, seq: i64) -> rusqlite::Result<()> {
    let sql = "INSERT INTO bus_alone VALUES (?, 0, 1) ON CONFLICT (seq) DO UPDATE SET begun = 1";
    tx.prepare_cached(sql)?.execute([seq]).map(drop)
}

/// Stores that the process survived handling a message alone.
pub(super) fn end_alone(tx: &Transaction<'_>, seq: i64) -> rusqlite::Result<()> {
    tx.prepare_cached("UPDATE bus_alone SET begun = 0 WHERE seq = ?")?
        .execute([seq])
        .map(drop)
}

/// Counts interrupted deliveries of the previous process, and returns all messages, oldest first.
pub(super) fn recover(tx: &Transaction<'_>) -> rusqlite::Result<Vec<StoredMessage>> {
    let now = Timestamp::now();
    // A message is due later than this only if the clock was set back. It would wait until the clock has caught up.
    for queue in topology::consumed_queues() {
        let latest_due = now
            + queue
                .delays()
                .last()
                .copied()
                .map(Delay::duration)
                .unwrap_or_default();
        let sql = "UPDATE bus_messages SET due = ?1 WHERE due > ?1 AND queue = ?2";
        tx.execute(sql, params![latest_due.as_millisecond(), queue.name])?;
    }

    count_crashes(tx, now + CRASH_DELAY.duration())?;
    count_deliveries(tx, now)?;

    let sql = "SELECT queue, id, kind, body, headers, seq, due, retries, panics, redeliveries,
            coalesce((SELECT deaths FROM bus_alone WHERE bus_alone.seq = bus_messages.seq), 0)
        FROM bus_messages ORDER BY seq";
    let mut statement = tx.prepare(sql)?;
    let rows = statement
        .query_map([], read_row)?
        .collect::<rusqlite::Result<Vec<_>>>()?;
    Ok(rows.into_iter().flatten().collect())
}

/// Counts a crash for each message that the process was handling alone, and postpones the message.
fn count_crashes(tx: &Transaction<'_>, due: Timestamp) -> rusqlite::Result<()> {
    tx.execute(
        "DELETE FROM bus_alone WHERE seq NOT IN (SELECT seq FROM bus_messages)",
        [],
    )?;
    let sql =
        "UPDATE bus_messages SET due = ? WHERE seq IN (SELECT seq FROM bus_alone WHERE begun = 1)";
    tx.execute(sql, [due.as_millisecond()])?;
    tx.execute(
        "UPDATE bus_alone SET deaths = deaths + 1, begun = 0 WHERE begun = 1",
        [],
    )
    .map(drop)
}

/// Counts a redelivery for each message that a consumer may have had, as a broker does when a consumer dies: the oldest
/// messages of each queue and tenant, up to the prefetch. Leaves out suspects: they wait in a separate queue, and would
/// take the places of messages that the consumer did have.
fn count_deliveries(tx: &Transaction<'_>, now: Timestamp) -> rusqlite::Result<()> {
    let mut update = tx.prepare(
        "UPDATE bus_messages SET redeliveries = redeliveries + 1, due = NULL WHERE seq = ?",
    )?;
    for queue in topology::consumed_queues() {
        for seq in list_delivered(tx, queue, now)? {
            update.execute([seq])?;
        }
    }
    Ok(())
}

fn list_delivered(
    tx: &Transaction<'_>,
    queue: &QueueSet,
    now: Timestamp,
) -> rusqlite::Result<Vec<i64>> {
    let sql = "SELECT seq, body FROM bus_messages WHERE queue = ? AND coalesce(due, 0) <= ? AND redeliveries < ?
            AND seq NOT IN (SELECT seq FROM bus_alone WHERE deaths > 0)
        ORDER BY seq LIMIT ?";
    let limit = if queue.separates_tenants() {
        i64::MAX
    } else {
        queue.prefetch.into()
    };
    let mut statement = tx.prepare(sql)?;
    let mut rows = statement.query(params![
        queue.name,
        now.as_millisecond(),
        MIN_SUSPECT_REDELIVERIES,
        limit
    ])?;

    let mut delivered = Vec::new();
    let mut counts = HashMap::<Option<String>, u16>::new();
    while let Some(row) = rows.next()? {
        let body: Vec<u8> = row.get(1)?;
        let count = counts
            .entry(read_tenant(&body).map(str::to_owned))
            .or_default();
        if *count < queue.prefetch {
            *count += 1;
            delivered.push(row.get(0)?);
        }
    }
    Ok(delivered)
}

/// Returns `None` if this version does not know the queue. The message stays stored for a version that does.
fn read_row(sql: &SqlRow<'_>) -> rusqlite::Result<Option<StoredMessage>> {
    let Some(queue) = topology::find_queue(&sql.get::<_, String>(0)?) else {
        return Ok(None);
    };

    let due = sql
        .get::<_, Option<i64>>(6)?
        .and_then(|due| Timestamp::from_millisecond(due).ok());
    let postponements = sql.get(7)?;
    let panics = sql.get(8)?;
    let redeliveries = sql.get(9)?;
    let crashes = sql.get(10)?;
    let counters = DeliveryCounters {
        postponements,
        panics,
        redeliveries,
        crashes,
    };

    Ok(Some(StoredMessage {
        seq: sql.get(5)?,
        queue,
        due,
        message: read_message(sql)?,
        counters,
    }))
}

/// Reads a message from the columns 1 to 4.
fn read_message(sql: &SqlRow<'_>) -> rusqlite::Result<Message> {
    let body: Vec<u8> = sql.get(3)?;
    let headers = serde_json::from_str(&sql.get::<_, String>(4)?).unwrap_or_default();
    Ok(Message {
        id: sql.get(1)?,
        kind: sql.get(2)?,
        body: body.into(),
        headers,
    })
}

fn encode_headers(message: &Message) -> String {
    serde_json::to_string(&message.headers).expect("a map of strings is JSON")
}

pub(super) fn read_highest_seq(connection: &Connection) -> rusqlite::Result<i64> {
    connection.query_row(
        "SELECT coalesce(max(seq), 0) FROM bus_messages",
        [],
        |row| row.get(0),
    )
}

pub(super) fn move_to_dead_letters(
    tx: &Transaction<'_>,
    row: &StoredMessage,
    reason: &str,
) -> rusqlite::Result<()> {
    delete(tx, &[row.seq])?;
    insert_dead_letter(tx, row.queue, &row.message, reason)
}

pub(super) fn insert_dead_letter(
    tx: &Transaction<'_>,
    queue: &QueueSet,
    message: &Message,
    reason: &str,
) -> rusqlite::Result<()> {
    let Message { id, kind, body, .. } = message;
    let reason = DeadLetter::shorten_reason(reason);
    let queue = queue.name;
    let time = Timestamp::now().to_string();
    let body = body.as_ref();
    let headers = encode_headers(message);

    let sql = "INSERT INTO bus_dead_letters (queue, reason, time, id, kind, body, headers) VALUES (?, ?, ?, ?, ?, ?, ?)";
    tx.prepare_cached(sql)?
        .execute(params![
            queue,
            reason.as_ref(),
            time,
            id,
            kind,
            body,
            headers
        ])
        .map(drop)
}

pub(super) fn count_dead_letters(connection: &Connection) -> rusqlite::Result<u64> {
    let count: i64 = connection.query_row("SELECT count(*) FROM bus_dead_letters", [], |row| {
        row.get(0)
    })?;
    Ok(count.unsigned_abs())
}

pub(super) fn list_dead_letters(
    connection: &Connection,
    limit: usize,
) -> rusqlite::Result<Vec<DeadLetter>> {
    let sql = "SELECT queue, id, kind, body, headers, reason, time FROM bus_dead_letters ORDER BY seq LIMIT ?";
    let limit = i64::try_from(limit).unwrap_or(i64::MAX);
    connection
        .prepare_cached(sql)?
        .query_map([limit], read_dead_letter)?
        .collect()
}

fn read_dead_letter(sql: &SqlRow<'_>) -> rusqlite::Result<DeadLetter> {
    let message = read_message(sql)?;
    let time = sql
        .get::<_, String>(6)?
        .parse()
        .unwrap_or(Timestamp::UNIX_EPOCH);
    let body = DeadLetter::body_as_text(&message);
    let Message { id, kind, .. } = message;
    Ok(DeadLetter {
        id,
        kind,
        queue: sql.get(0)?,
        reason: sql.get(5)?,
        time,
        body,
    })
}

/// Moves the oldest dead letter with this id back to its queue. Changes nothing if the queue does not exist.
pub(super) fn requeue_dead_letter(
    tx: &Transaction<'_>,
    id: &str,
    seq: i64,
) -> rusqlite::Result<Result<Option<StoredMessage>, DeadLetterError>> {
    let sql = "SELECT queue, id, kind, body, headers FROM bus_dead_letters WHERE id = ? ORDER BY seq LIMIT 1";
    let found = tx.prepare_cached(sql)?.query_row([id], |sql| {
        Ok((sql.get::<_, String>(0)?, read_message(sql)?))
    });
    let Some((queue, message)) = found.optional()? else {
        return Ok(Ok(None));
    };
    let Some(queue) = topology::find_queue(&queue) else {
        return Ok(Err(DeadLetterError::UnknownQueue(queue)));
    };

    delete_dead_letter(tx, id)?;
    let row = StoredMessage {
        seq,
        queue,
        due: None,
        message,
        counters: DeliveryCounters::default(),
    };
    insert(tx, std::slice::from_ref(&row))?;
    Ok(Ok(Some(row)))
}

/// Deletes the oldest dead letter with this id.
pub(super) fn delete_dead_letter(tx: &Transaction<'_>, id: &str) -> rusqlite::Result<bool> {
    ::embedded::note_erasure(tx)?;
    let sql = "DELETE FROM bus_dead_letters WHERE seq = (SELECT min(seq) FROM bus_dead_letters WHERE id = ?)";
    Ok(tx.prepare_cached(sql)?.execute([id])? > 0)
}

/// Returns all messages and dead letters for queues that this version knows.
pub(super) fn list_movable(connection: &Connection) -> rusqlite::Result<Vec<MovableMessage>> {
    let sql = "SELECT queue, id, kind, body, headers, seq, NULL FROM bus_messages
        UNION ALL SELECT queue, id, kind, body, headers, seq, reason FROM bus_dead_letters";
    let mut statement = connection.prepare(sql)?;
    let rows = statement
        .query_map([], read_movable)?
        .collect::<rusqlite::Result<Vec<_>>>()?;
    Ok(rows.into_iter().flatten().collect())
}

fn read_movable(sql: &SqlRow<'_>) -> rusqlite::Result<Option<MovableMessage>> {
    let Some(queue) = topology::find_queue(&sql.get::<_, String>(0)?) else {
        return Ok(None);
    };
    let reason: Option<String> = sql.get(6)?;
    let route = reason.map_or(Route::Queue(queue), |reason| Route::Dead(queue, reason));
    Ok(Some(MovableMessage {
        seq: sql.get(5)?,
        route,
        message: read_message(sql)?,
    }))
}

/// Deletes a message that another bus has confirmed.
pub(super) fn delete_moved(tx: &Transaction<'_>, seq: i64, route: &Route) -> rusqlite::Result<()> {
    let sql = match route {
        Route::Dead(..) => "DELETE FROM bus_dead_letters WHERE seq = ?",
        _ => "DELETE FROM bus_messages WHERE seq = ?",
    };
    tx.prepare_cached(sql)?.execute([seq]).map(drop)
}
