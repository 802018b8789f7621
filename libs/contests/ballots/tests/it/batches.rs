//! Builds batches as ingest does.

use std::time::Duration;

use ballots::{BallotStore, IncomingBatch, LogQuery, LoggedBallot};
use bytes::Bytes;
use contests::{
    Ballot, BallotVerdict, Batch, Definition, FieldValue, LedgerEntry,
    batch::{BatchHeader, Segment, append_single_ballot},
    definition::FieldFilter,
};
use jiff::Timestamp;
use testkit::until;
use uuid::Uuid;

pub const LONG: Duration = Duration::from_secs(60);

/// A contest with one text and one number; `voters` is YAML.
pub fn contest(voters: &str) -> Definition {
    let file = format!(
        "name: c\ntitle: C\nkind: votes\nfields:\n  name: {{type: string}}\n  rank: {{type: integer, min: 1, max: 5}}\n\
         tallies:\n  names: {{by: [name]}}\n{voters}"
    );
    Definition::parse(&file).expect("a contest")
}

/// Returns the filters for one value of a field of [`contest`].
pub fn filter_by(field: &str, value: &str) -> Vec<FieldFilter> {
    let definition = contest("");
    let position = definition.field_position(field).expect("a field");
    vec![FieldFilter::parse(&definition.fields[position], value).expect("a value")]
}

/// A batch to log, built ballot by ballot.
pub struct TestBatch {
    pub definition: Definition,
    pub header: BatchHeader,
    pub dead: Vec<usize>,
    pub is_late: bool,
    segments: Vec<u8>,
}

impl TestBatch {
    pub fn new(definition: &Definition) -> Self {
        let header = BatchHeader {
            batch: Uuid::now_v7(),
            contest: definition.name.clone(),
            kind: definition.kind,
            revision: definition.revision(),
            words: vec![],
            producer: Uuid::from_u128(7),
            number: 1,
            ballots: 0,
            cumulative: 0,
            confirmed: 0,
            last: false,
            time: Timestamp::from_millisecond(1_790_000_000_000).expect("a time"),
            fields: definition.field_headers(),
        };
        Self {
            definition: definition.clone(),
            header,
            dead: vec![],
            is_late: false,
            segments: vec![],
        }
    }

    /// Adds a ballot with an id chosen by the client.
    pub fn ballot(self, id: &str, name: &str, voter: Option<&str>) -> Self {
        self.ballot_from("", Uuid::nil(), Some(id), name, voter)
    }

    /// Adds a ballot of a tenant. Without an id of its own, the ballot takes the request's.
    pub fn ballot_from(
        mut self,
        tenant: &str,
        request: Uuid,
        id: Option<&str>,
        name: &str,
        voter: Option<&str>,
    ) -> Self {
        let values = vec![
            FieldValue::Text(name.to_owned().into()),
            FieldValue::Integer(3),
        ];
        let ballot = Ballot {
            id: id.map(Into::into),
            voter: voter.map(Into::into),
            values,
        };
        append_single_ballot(&mut self.segments, tenant, request, &ballot);
        self.header.ballots += 1;
        self.header.cumulative += 1;
        self
    }

    /// Adds a ballot with the generated id `REQUEST.INDEX`.
    pub fn indexed_ballot(mut self, tenant: &str, request: Uuid, index: u32, name: &str) -> Self {
        let values = vec![FieldValue::Text(name.into()), FieldValue::Integer(3)];
        let mut segment = Segment::default();
        segment.push(
            index,
            &Ballot {
                id: None,
                voter: None,
                values,
            },
        );
        segment.finish(&mut self.segments, tenant, request);
        self.header.ballots += 1;
        self.header.cumulative += 1;
        self
    }

    /// Sets the time when the batch was built, in milliseconds since 1970.
    pub fn built_at(mut self, milliseconds: i64) -> Self {
        self.header.time = Timestamp::from_millisecond(milliseconds).expect("a time");
        self
    }

    pub fn body(&self) -> Bytes {
        self.header.encode(&self.segments).into()
    }

    pub async fn insert(&self, log: &dyn BallotStore) -> Vec<BallotVerdict> {
        insert(log, &[self]).await.remove(0)
    }

    /// Returns the ledger entry of the batch with these verdicts.
    pub fn entry(&self, verdicts: &[BallotVerdict]) -> LedgerEntry {
        let body = self.body();
        let batch = Batch::decode(&body).expect("a batch");
        LedgerEntry::from_verdicts(&self.definition, &batch, verdicts).expect("a verdict each")
    }
}

pub async fn insert(log: &dyn BallotStore, batches: &[&TestBatch]) -> Vec<Vec<BallotVerdict>> {
    let bodies: Vec<Bytes> = batches.iter().map(|batch| batch.body()).collect();
    let decoded: Vec<Batch<'_>> = bodies
        .iter()
        .map(|body| Batch::decode(body).expect("a batch"))
        .collect();
    let incoming = batches
        .iter()
        .zip(&decoded)
        .zip(&bodies)
        .map(|((source, batch), body)| IncomingBatch {
            batch,
            body: body.clone(),
            dead: &source.dead,
            definition: &source.definition,
            is_late: source.is_late,
        });
    let incoming: Vec<IncomingBatch<'_>> = incoming.collect();
    // Retries as tally does, because a busy server may time out. Repeating is safe.
    until("an answer", LONG, || log.log_batches(&incoming))
        .await
        .expect("an answer")
}

/// Returns all rows that match, newest first.
pub async fn read_log(log: &dyn BallotStore, mut query: LogQuery) -> Vec<LoggedBallot> {
    let mut rows = Vec::new();
    loop {
        let page = log.query_log("c", &query).await.expect("an answer");
        rows.extend(page.rows);
        query.cursor = page.next;
        if query.cursor.is_none() {
            return rows;
        }
    }
}
