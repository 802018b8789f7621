//! One `ingest` and one `tally` of a build, on new servers.

use std::time::Duration;

use anyhow::{Context, Error, Result};
use client::{Client, ContestSource, PutContestOptions};
use mongodb::bson::{Bson, doc};
use testkit::{Gateway, Mongo};

use super::counter::Counter;
use crate::{
    build::Build,
    contest::Servers,
    up::{RunningService, start_program},
};

const DATABASE: &str = "marea";
const STOP_TIMEOUT: Duration = Duration::from_mins(1);

/// Running services and servers.
pub struct System<'a> {
    pub build: &'a Build,
    pub ingest: RunningService,
    pub tally: RunningService,
    pub servers: Servers,
    mongo: Mongo,
}

/// Returns the address of a contest's standings.
pub fn name_standings(server: &str, contest: &str) -> String {
    format!("{server}/contests/{contest}/standings")
}

impl<'a> System<'a> {
    pub async fn start(build: &'a Build) -> Result<Self> {
        let (servers, mongo) = tokio::join!(Box::pin(Servers::start(1)), Mongo::start());
        Self::start_on(build, servers?, mongo.context("no MongoDB")?).await
    }

    /// Stops the services, and starts those of another build on the same data.
    pub async fn upgrade(self, build: &'a Build) -> Result<Self> {
        for RunningService { process, .. } in [self.ingest, self.tally] {
            process.terminate();
            process.await_end(STOP_TIMEOUT).await.map_err(Error::msg)?;
        }
        Self::start_on(build, self.servers, self.mongo).await
    }

    async fn start_on(build: &'a Build, servers: Servers, mongo: Mongo) -> Result<Self> {
        let ingest = servers.start_ingest_of(build).await?;
        let mut variables = servers.variables();
        variables.push(("MAREA_MONGO", mongo.url(DATABASE)));
        let tally = start_program(build, "tally", &variables, servers.folder.path()).await?;

        Ok(Self {
            build,
            ingest,
            tally,
            servers,
            mongo,
        })
    }

    /// Returns the counter of the sample contest, which takes the single votes.
    pub fn create_sample_counter(&self) -> Counter {
        Counter::new(&self.ingest.url, name_standings(&self.tally.url, "bands"))
    }

    /// Creates a contest like the sample, with further lines in its file.
    pub async fn copy_sample(&self, name: &str, further_lines: &str) -> Result<Counter> {
        let sample = contests::samples::BANDS.replace("name: bands", &format!("name: {name}"));
        self.create_contest(name, &(sample + further_lines)).await
    }

    /// Creates a contest from the text of its file.
    pub async fn create_contest(&self, name: &str, file: &str) -> Result<Counter> {
        let options = PutContestOptions::default();
        Client::new(&self.ingest.url, None)?
            .put_contest(name, ContestSource::File(file), options)
            .await?;

        let standings = name_standings(&self.tally.url, name);
        Ok(Counter::new(&self.ingest.url, standings))
    }

    /// Starts one address for both services, as the programs that cast ballots into this contest need it.
    pub async fn start_gateway(&self, contest: &str) -> Gateway {
        let ballots = format!("/contests/{contest}/ballots");
        Gateway::start(&[
            (&format!("{ballots}?"), vec![self.tally.url.clone()]),
            (&ballots, vec![self.ingest.url.clone()]),
            (
                &format!("/contests/{contest}/unread"),
                vec![self.ingest.url.clone()],
            ),
            ("/", vec![self.tally.url.clone()]),
        ])
        .await
    }

    /// Returns the bytes of all collections and indexes, once MongoDB has written them to its files.
    pub async fn measure_disk(&self) -> Result<f64> {
        let client = mongodb::Client::with_uri_str(self.mongo.url(DATABASE)).await?;
        let admin = client.database("admin");
        admin.run_command(doc! { "fsync": 1 }).await?;

        let database = client.database(DATABASE);
        let sizes = database.run_command(doc! { "dbStats": 1 }).await?;
        let mut bytes = 0.0;
        for name in ["storageSize", "indexSize"] {
            bytes += match sizes.get(name) {
                Some(Bson::Double(size)) => *size,
                Some(Bson::Int64(size)) => *size as f64,
                _ => f64::from(sizes.get_i32(name)?),
            };
        }
        Ok(bytes)
    }
}
