//! Requests about computations that consist of one command: uploads, the start, progress and outputs.

use bytes::Bytes;
use computation::{CommandRun, FileRole, FileUpload, SecretValues, UploadState};
use pieces::{
    PieceTail, RunStatus,
    results::{SortedTable, TableFormat, TableOrder},
};
use reqwest::{
    Method, RequestBuilder,
    multipart::{Form as Multipart, Part},
};
use task_model::{State, TaskStatus};

use crate::{
    Accepted, Client, ComputationResult, Error, RevisionOptions, tasks::present_parameters,
};

/// File that is sent in the request that starts a computation. All of them together must fit into one request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttachedFile {
    /// Path from the working folder.
    pub path: String,
    /// Purpose.
    pub role: FileRole,
    /// Content.
    pub content: Bytes,
}

/// Output of a computation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunOutput<'a> {
    /// Standard output of the result.
    Text,
    /// All files, as a tar archive.
    Archive,
    /// The file with this path.
    File(&'a str),
    /// Log of one piece, or of all.
    Log(Option<&'a str>),
    /// One row per piece.
    Table(TableFormat),
}

/// A computation with what travels next to it.
#[derive(Debug, Clone, Copy)]
pub struct SentRun<'a> {
    /// The computation.
    pub run: &'a CommandRun,
    /// Its files, unless it names an upload.
    pub files: &'a [AttachedFile],
    /// Values of its secrets. Without any, a task keeps its own.
    pub secrets: &'a SecretValues,
}

fn attach_run(
    request: RequestBuilder,
    SentRun {
        run,
        files,
        secrets,
    }: SentRun<'_>,
) -> RequestBuilder {
    let text = serde_json::to_string(run).expect("a computation has only string keys");
    let form = files.iter().fold(
        Multipart::new()
            .percent_encode_noop()
            .part("computation", Part::text(text)),
        |form, file| {
            let field = match file.role {
                FileRole::Each => "each",
                FileRole::Lines => "lines",
                FileRole::Rows => "rows",
                FileRole::Chunks => "chunks",
                FileRole::Requirements => "requirements",
                FileRole::Input
                | FileRole::Source
                | FileRole::Tool
                | FileRole::Named
                | FileRole::Attached => "inputs",
            };
            form.part(
                field,
                Part::bytes(file.content.to_vec()).file_name(file.path.clone()),
            )
        },
    );

    let values = serde_json::to_string(secrets).expect("the names are texts");
    request.multipart(if secrets.0.is_empty() {
        form
    } else {
        form.text("secrets", values)
    })
}

impl Client {
    /// Sends the list of a computation's files, and returns the parts that the server lacks.
    pub async fn announce_upload(&self, upload: &FileUpload) -> Result<UploadState, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["swj", "-", "uploads"], &[])?,
            |r| r.json(upload),
        )
        .await
    }

    /// Sends a part of an upload.
    pub async fn send_part(&self, upload: &str, part: &str, content: Bytes) -> Result<(), Error> {
        let url = self.build_url(&["swj", "-", "uploads", upload, part], &[])?;
        self.send(&Method::PUT, &url, |r| r.body(content.clone()))
            .await
            .map(drop)
    }

    /// Starts a computation as a new task, or as a new revision of `task`.
    pub async fn start_command_run(
        &self,
        task: Option<&str>,
        sent: SentRun<'_>,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let (method, url) = match task {
            Some(task) => (
                Method::PUT,
                self.build_url(&["swj", task], &options.revision_query())?,
            ),
            None => (
                Method::POST,
                self.build_url(
                    &["swj"],
                    &present_parameters(options.shared_query().into_iter()),
                )?,
            ),
        };

        self.send_task_command(method, url, |r| attach_run(r, sent))
            .await
    }

    /// Asks for the end of a computation, and returns its progress before that.
    pub async fn stop_run(&self, task: &str) -> Result<RunStatus, Error> {
        self.request_json(
            Method::POST,
            self.build_url(&["swj", task, "stop"], &[])?,
            |r| r,
        )
        .await
    }

    /// Returns the progress of a computation; `None` if the task runs no command over pieces.
    pub async fn get_progress(&self, task: &str) -> Result<Option<RunStatus>, Error> {
        match self
            .get_json(self.build_url(&["swj", task, "progress"], &[])?)
            .await
        {
            Err(error) if error.status() == Some(404) => Ok(None),
            answer => answer.map(Some),
        }
    }

    /// Like [`Client::get_progress`], but saves the request if the objects of the task show that it is something else.
    pub async fn find_progress(&self, task: &TaskStatus) -> Result<Option<RunStatus>, Error> {
        let has_coordinator = task
            .objects
            .iter()
            .any(|status| status.object.to_string() == format!("Job/{}-run", task.name));
        // Until the coordinator is applied, the status has no object, or the Secret that names an outage.
        let may_run = has_coordinator || (task.objects.len() <= 1 && task.state != State::Done);
        if may_run && !task.state.is_deletion() {
            self.get_progress(&task.id.to_string()).await
        } else {
            Ok(None)
        }
    }

    /// Opens what a planner needs to know about the earlier starts of a computation.
    pub async fn get_run_records(&self, task: &str) -> Result<ComputationResult, Error> {
        let response = self
            .send(
                &Method::GET,
                &self.build_url(&["swj", task, "records"], &[])?,
                |r| r,
            )
            .await?;
        Ok(ComputationResult::new(self.clone(), response))
    }

    /// Opens the standard output of the pieces at these positions.
    pub async fn get_output_range(
        &self,
        task: &str,
        pieces: std::ops::Range<u32>,
    ) -> Result<ComputationResult, Error> {
        let query = [
            ("from", &*pieces.start.to_string()),
            ("to", &*pieces.end.to_string()),
        ];
        let response = self
            .send(
                &Method::GET,
                &self.build_url(&["swj", task, "output"], &query)?,
                |r| r,
            )
            .await?;
        Ok(ComputationResult::new(self.clone(), response))
    }

    /// Returns the end of what a piece has printed, also while it runs.
    pub async fn get_piece_tail(&self, task: &str, piece: &str) -> Result<PieceTail, Error> {
        self.get_json(self.build_url(&["swj", task, "tail"], &[("piece", piece)])?)
            .await
    }

    /// Returns the first rows of the table of the pieces.
    pub async fn get_sorted_table(
        &self,
        task: &str,
        order: &TableOrder,
    ) -> Result<SortedTable, Error> {
        let query = [
            ("sort", order.sort.as_deref()),
            ("descending", order.descending.then_some("true")),
        ];
        self.get_json(self.build_url(
            &["swj", task, "pieces"],
            &present_parameters(query.into_iter()),
        )?)
        .await
    }

    /// Opens an output of a computation.
    pub async fn get_run_output(
        &self,
        task: &str,
        output: RunOutput<'_>,
    ) -> Result<ComputationResult, Error> {
        let (part, query) = match output {
            RunOutput::Text => ("output", None),
            RunOutput::Archive => ("files", None),
            RunOutput::File(path) => ("files", Some(("path", path))),
            RunOutput::Log(piece) => ("log", piece.map(|piece| ("piece", piece))),
            RunOutput::Table(TableFormat::Csv) => ("table", Some(("format", "csv"))),
            RunOutput::Table(TableFormat::Jsonl) => ("table", Some(("format", "jsonl"))),
        };

        let response = self
            .send(
                &Method::GET,
                &self.build_url(&["swj", task, part], query.as_slice())?,
                |r| r,
            )
            .await?;
        Ok(ComputationResult::new(self.clone(), response))
    }
}
