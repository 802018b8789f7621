//! Reads contests from a server, and turns failed requests into messages with hints.

use cli_base::{failure::Failure, ui::escape_controls};
use client::{Client, Contest, Error};

/// Reads a contest. Returns `None` if the token has neither the scope `ballots` nor `read`; the server then refuses the
/// ballots, too.
pub async fn read_contest(client: &Client, contest: &str) -> Result<Option<Contest>, Error> {
    match client.contest(contest).await {
        Ok(contest) => Ok(Some(contest)),
        Err(error) if error.status() == Some(403) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Returns the answer to a request about a contest, or converts its error. `contest` is the name that the user gave.
pub async fn check_answer<T>(
    client: &Client,
    contest: &str,
    answer: Result<T, Error>,
) -> Result<T, Failure> {
    match answer {
        Ok(answer) => Ok(answer),
        Err(error) => Err(contest_failure(client, contest, error).await),
    }
}

/// Converts a failed request about a contest. If the contest does not exist, the hint suggests one with a similar name,
/// and names the command that lists all contests.
pub async fn contest_failure(client: &Client, contest: &str, error: Error) -> Failure {
    if error.has_code("missing-scope") && error.to_string().contains("contests") {
        return Failure::from(error).hint(
            "an administrator creates a token for organizers with `{marea} token create --tenant NAME --scope contests`",
        );
    }
    let similar = if error.status() == Some(404) {
        find_similar_contest(client, contest).await
    } else {
        None
    };
    let failure = Failure::with_list_hint(error, "contest list");
    match similar {
        Some(name) => failure.hint(format_args!(
            "did you mean `{name}`? List contests with `{{marea}} contest list`"
        )),
        None => failure,
    }
}

/// Returns the name of the contest that a misspelled name probably means. Returns `None` if no name is similar, or the
/// server does not list its contests.
pub async fn find_similar_contest(client: &Client, name: &str) -> Option<String> {
    let contests = client.contests().await.ok()?;
    let nearest =
        document::find_nearest(name, contests.iter().map(|contest| contest.name.as_str()))?;
    // Requests about an existing contest also get status 404, for example if it has no such tally.
    (nearest != name).then(|| escape_controls(nearest))
}

/// Converts a failed request that casts ballots. Suggests no similar name, because commands read the contest first.
pub fn cast_failure(error: Error) -> Failure {
    let lacks_scope = error.has_code("missing-scope");
    let failure = Failure::with_list_hint(error, "contest list");
    if lacks_scope {
        failure.hint(
            "the token may not cast ballots; an administrator creates one that may with \
             `{marea} token create --tenant NAME --scope ballots`",
        )
    } else {
        failure
    }
}
