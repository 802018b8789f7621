//! Every error code of the HTTP API, with the advice that the manual gives.

/// An error code, as in `urn:marea:problem:<code>`.
#[derive(Debug, Clone, Copy)]
pub struct ErrorCode {
    /// HTTP status of all responses with this code.
    pub status: u16,
    /// Stable kebab-case word.
    pub code: &'static str,
    /// Cause and remedy.
    pub meaning: &'static str,
}

const fn code(status: u16, code: &'static str, meaning: &'static str) -> ErrorCode {
    ErrorCode {
        status,
        code,
        meaning,
    }
}

/// All codes, by status.
pub const ERROR_CODES: &[ErrorCode] = &[
    code(
        400,
        "client-too-new",
        "The command line is newer than the server. Upgrade the server first.",
    ),
    code(
        400,
        "client-too-old",
        "The command line is too old for this server. Upgrade it.",
    ),
    code(
        400,
        "empty",
        "The request has no manifest. Send at least one YAML file.",
    ),
    code(400, "empty-body", "The request has no ballot."),
    code(
        400,
        "incomplete-body",
        "The connection ended before the whole body arrived. Send the request again.",
    ),
    code(
        400,
        "invalid-json",
        "The body is not JSON of the expected shape, or has a wrong value. `detail` names it.",
    ),
    code(
        400,
        "invalid-multipart",
        "The parts of the form cannot be read. Send each file as a part with a file name.",
    ),
    code(
        400,
        "invalid-parameter",
        "A parameter in the path, query or headers is not valid. `errors` names it.",
    ),
    code(
        400,
        "invalid-path",
        "The path after the contest has a dot segment, an encoded slash, or a value of a drawn field.",
    ),
    code(
        400,
        "invalid-voter",
        "The header `X-Voter` is not a valid voter name.",
    ),
    code(
        400,
        "not-utf8",
        "The file is not UTF-8. `errors` names the first place that cannot be read.",
    ),
    code(
        400,
        "repeated-header",
        "A header that may occur once is there twice.",
    ),
    code(
        400,
        "unexpected-body",
        "A request with `?revision=` must not have a body.",
    ),
    code(
        400,
        "wrong-digest",
        "The part of an upload does not have the SHA-256 in its path. Send the list again.",
    ),
    code(
        401,
        "login-refused",
        "The provider or Marea has not accepted the login. `detail` says why. Log in again.",
    ),
    code(
        401,
        "unauthorized",
        "The token is missing, unknown or expired.",
    ),
    code(
        403,
        "budget-exceeded",
        "The tenant has used its monthly budget. Ask an administrator.",
    ),
    code(
        403,
        "foreign-host",
        "Without tokens, only requests to this computer's own names are accepted.",
    ),
    code(
        403,
        "foreign-origin",
        "Without tokens, other web pages may not call. `--cors-origin` opens contests to one.",
    ),
    code(
        403,
        "foreign-contest",
        "The contest belongs to another tenant, or to a file, which only administrators manage.",
    ),
    code(
        403,
        "standings-hidden",
        "While the standings are hidden, only the contest's tenant and administrators read its ballots.",
    ),
    code(
        403,
        "missing-scope",
        "The token lacks the scope that `detail` names.",
    ),
    code(
        403,
        "quota-exceeded",
        "The tenant has reached the limit in `detail`. Delete something, or ask an administrator.",
    ),
    code(
        404,
        "no-pieces",
        "The task runs no command over pieces, or is deleted.",
    ),
    code(404, "no-result", "The task has no result yet."),
    code(404, "no-row", "The tally has no row with this key."),
    code(
        404,
        "not-found",
        "Nothing has this name or id, or it belongs to another tenant.",
    ),
    code(
        405,
        "method-not-allowed",
        "The path exists, but not with this method. The header `allow` lists the methods.",
    ),
    code(408, "request-timeout", "The body arrived too slowly."),
    code(
        409,
        "ambiguous",
        "Several task ids end with these digits. Give more of them.",
    ),
    code(
        409,
        "contended",
        "Other requests change the same task. Try again.",
    ),
    code(
        409,
        "contest-changed",
        "The contest's file changed while ballots were streamed. Send the rest again.",
    ),
    code(
        409,
        "contest-has-file",
        "The contest comes from a file, which must be removed before it can be deleted.",
    ),
    code(
        409,
        "contest-not-closed",
        "The contest still takes ballots, or will. Close it first.",
    ),
    code(
        409,
        "contest-not-open",
        "The contest has not begun, or is closed. If it is closed, `errors` has the code `contest_closed`.",
    ),
    code(
        409,
        "login-pending",
        "The person has not confirmed the login yet. Ask again after the interval.",
    ),
    code(
        409,
        "name-taken",
        "Another task has this name, or the contest belongs to a file or to another tenant.",
    ),
    code(
        409,
        "namespace-taken",
        "The namespace belongs to another tenant.",
    ),
    code(
        409,
        "no-reveal",
        "The contest has no reveal, or is not closed.",
    ),
    code(
        409,
        "not-deleted",
        "Only a deleted task or tenant can be purged. Delete it first.",
    ),
    code(
        409,
        "not-final",
        "The last ballots are still being counted: try again in a few seconds. Or some are lost.",
    ),
    code(
        409,
        "no-approval-needed",
        "The Application's sync is automated, or Marea skips it.",
    ),
    code(
        409,
        "no-canary",
        "No canary of this revision is serving. See the status of the task.",
    ),
    code(
        409,
        "objects-not-kept",
        "The objects need the task's servers, or a deletion of the other kind is in progress.",
    ),
    code(
        409,
        "other-cast",
        "Another cast has this number. List the casts again.",
    ),
    code(
        409,
        "other-commit",
        "The Application shows another commit. Approve that one, or give the full id.",
    ),
    code(
        409,
        "other-loss",
        "The audit reports another number of lost ballots. Read it again.",
    ),
    code(
        409,
        "other-target",
        "The task has objects on another cluster. Delete it there first.",
    ),
    code(
        409,
        "rolled-back",
        "The task was deleted. Submit it as a new one.",
    ),
    code(
        409,
        "round-full",
        "A round with corrections has reached its limit of ballots or strikes. Those that were accepted count.",
    ),
    code(
        409,
        "tenant-in-use",
        "The tenant still has tasks. Delete them first.",
    ),
    code(
        409,
        "tenant-name-used",
        "A deleted tenant of this name has left tasks. Choose another name, or add `?inherit_tasks=true`.",
    ),
    code(
        409,
        "too-many-receivers",
        "The tenant has as many receivers of events as it may have. Remove one.",
    ),
    code(
        409,
        "token-changed",
        "The token was changed or deleted while ballots were streamed.",
    ),
    code(
        409,
        "too-many-changes",
        "Too many openings and closings are planned. Send one with an earlier time: it replaces all later ones.",
    ),
    code(
        409,
        "unknown-queue",
        "The message came from a queue that no longer exists. `detail` says how to bring the queue back.",
    ),
    code(
        409,
        "wrong-round",
        "The round is not the current one, nor the next one when the votes are cleared; or a report names another close.",
    ),
    code(
        409,
        "voter-forgotten",
        "The round has forgotten a voter, who could count twice. Start a new round.",
    ),
    code(
        412,
        "contest-edited",
        "The contest no longer has the revision in `If-Match`. Read it again.",
    ),
    code(
        412,
        "precondition-failed",
        "The task has a newer revision than `If-Match` names. Read it again.",
    ),
    code(
        413,
        "too-large",
        "The body is above the limit. `detail` names the limit.",
    ),
    code(
        415,
        "unsupported-media-type",
        "The header `Content-Type` names a format that this path does not accept.",
    ),
    code(422, "empty-array", "The array holds no ballot."),
    code(
        422,
        "host-not-allowed",
        "The setting `notify_hosts` lacks the receiver's host. Ask an administrator.",
    ),
    code(
        422,
        "idempotency-key-reused",
        "The `Idempotency-Key` was used for another request within 24 hours.",
    ),
    code(
        422,
        "invalid-ballot",
        "No ballot is valid, or a stream has ended because too many are invalid. `errors` gives the reasons.",
    ),
    code(
        422,
        "invalid-contest",
        "The contest cannot be stored. `errors` names line and field of each problem.",
    ),
    code(
        422,
        "images-do-not-match",
        "No container of the task matches the images, or several images match one.",
    ),
    code(
        422,
        "invalid-manifests",
        "The manifests cannot be applied. `errors` names file, line and field of each problem.",
    ),
    code(
        422,
        "invalid-rules",
        "The scaling rules cannot be used. `errors` names line and field of each problem.",
    ),
    code(
        422,
        "invalid-tenant",
        "The tenant's settings contradict each other or the cluster.",
    ),
    code(422, "no-pods", "The object has no pods, so it has no logs."),
    code(
        422,
        "no-such-job",
        "The revision has no such Job to run again.",
    ),
    code(
        422,
        "no-such-revision",
        "The task has no such revision, or it was never applied.",
    ),
    code(
        422,
        "not-possible",
        "The cluster refused the request, or Secrets cannot be decrypted. See `errors`.",
    ),
    code(
        422,
        "useless-token",
        "The new token has no scope, has expired already, or its note is too long.",
    ),
    code(
        429,
        "rate-limited",
        "Too many requests at a time. Try again after `Retry-After`.",
    ),
    code(500, "internal", "An error in Marea. It is logged."),
    code(
        500,
        "invalid-record",
        "A stored record cannot be read. An administrator must replace the one in `detail`, or restore it from a backup.",
    ),
    code(
        503,
        "not-accepted",
        "No ballots can be accepted now, for example because the broker does not confirm. None was accepted; send them again.",
    ),
    code(
        503,
        "outcome-unknown",
        "Stored, but not confirmed in time. Send the request again with the same ids: nothing counts or runs twice.",
    ),
    code(
        503,
        "stream-ended",
        "The server ended the stream. `detail` says how many ballots were accepted before.",
    ),
    code(
        503,
        "unavailable",
        "A server that Marea needs does not answer. Try again after `Retry-After`, or repair what `detail` names.",
    ),
];

/// Returns true if the manual explains this code.
pub(super) fn is_listed(code: &str) -> bool {
    ERROR_CODES.iter().any(|known| known.code == code)
}
