//! Requests about computations: run, get the result, rotate the credentials of their servers.

use computation::Computation;
use futures::{StreamExt as _, stream::BoxStream};
use reqwest::{
    Method, RequestBuilder, Response, header,
    multipart::{Form as Multipart, Part},
};
use task_model::Revision;

use crate::{Accepted, Client, Error, Lines, RevisionOptions, tasks::present_parameters};

/// Result of a computation, whose content is still to be read.
pub struct ComputationResult {
    /// Name of the file, for example `result.png`; empty if unknown.
    pub name: String,
    /// Media type; empty if unknown.
    pub content_type: String,
    /// Size in bytes, if known.
    pub bytes: Option<u64>,
    client: Client,
    response: Response,
}

impl ComputationResult {
    pub(crate) fn new(client: Client, response: Response) -> Self {
        let text = |name| {
            response
                .headers()
                .get(name)
                .and_then(|value| value.to_str().ok())
                .unwrap_or_default()
        };
        let name = read_file_name(text(header::CONTENT_DISPOSITION)).to_owned();
        let content_type = text(header::CONTENT_TYPE).to_owned();
        Self {
            name,
            content_type,
            bytes: response.content_length(),
            client,
            response,
        }
    }

    /// Returns the content in parts, as it arrives. The last part is an error if the connection was lost.
    pub fn into_stream(self) -> BoxStream<'static, Result<Vec<u8>, Error>> {
        let Self {
            client, response, ..
        } = self;
        response
            .bytes_stream()
            .map(move |part| part.map(Vec::from).map_err(|e| client.unreachable(&e)))
            .boxed()
    }

    /// Returns the lines of a text.
    pub fn into_lines(self) -> Lines {
        Lines::new(self.client, self.response).with_whole_lines()
    }
}

/// Returns the name of the file in a `Content-Disposition`, unless it could lead to another folder.
fn read_file_name(disposition: &str) -> &str {
    let name = disposition
        .split(';')
        .find_map(|parameter| parameter.trim().strip_prefix("filename="));
    let name = name.unwrap_or_default().trim_matches('"');
    let is_plain = name
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if is_plain && !name.starts_with('.') {
        name
    } else {
        ""
    }
}

fn attach_computation(request: RequestBuilder, computation: &Computation) -> RequestBuilder {
    let text = serde_json::to_string(computation).expect("a computation has only string keys");
    let inputs = computation.inputs.iter();
    let inputs =
        inputs.map(|input| Part::bytes(input.content.clone()).file_name(input.name.clone()));
    let form = Multipart::new().part("computation", Part::text(text));
    request.multipart(inputs.fold(form, |form, input| form.part("inputs", input)))
}

impl Client {
    /// Runs a computation as a new task.
    pub async fn run_computation(
        &self,
        computation: &Computation,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.build_url(
            &["swj"],
            &present_parameters(options.shared_query().into_iter()),
        )?;
        self.send_task_command(Method::POST, url, |r| attach_computation(r, computation))
            .await
    }

    /// Runs a computation as a new revision of a task.
    pub async fn rerun_computation(
        &self,
        task: &str,
        computation: &Computation,
        options: &RevisionOptions,
    ) -> Result<Accepted, Error> {
        let url = self.build_url(&["swj", task], &options.revision_query())?;
        self.send_task_command(Method::PUT, url, |r| attach_computation(r, computation))
            .await
    }

    /// Returns the result of a computation.
    pub async fn get_result(&self, task: &str) -> Result<ComputationResult, Error> {
        let response = self
            .send(
                &Method::GET,
                &self.build_url(&["result", task], &[])?,
                |r| r,
            )
            .await?;
        Ok(ComputationResult::new(self.clone(), response))
    }

    /// Applies a revision of a task again, with new credentials for the servers that Marea provides for it.
    pub async fn rotate_credentials(
        &self,
        task: &str,
        revision: Revision,
    ) -> Result<Accepted, Error> {
        let revision = revision.to_string();
        let query = [
            ("revision", revision.as_str()),
            ("rotate_credentials", "true"),
        ];
        let url = self.build_url(&["yaml", task], &query)?;
        self.send_task_command(Method::PUT, url, |r| r).await
    }
}
