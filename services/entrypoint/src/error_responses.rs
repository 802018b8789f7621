//! Error responses that several operations share, for the API documentation.

bootstrap::error_responses! {
    /// Responses of all commands.
    pub CommandErrors {
        401 => "The token is missing or not valid.",
        503 => "Try again. After `outcome-unknown`, use the same idempotency key.",
    }

    /// Responses of commands with a body.
    pub BodyErrors {
        408 => "The body arrived too slowly.",
        413 => "The body is too large.",
        429 => "Too many concurrent dry runs.",
    }

    /// Responses of commands that create a task.
    pub CreationErrors {
        403 => "The token lacks the scope, or the tenant has reached its limit of tasks or its budget.",
        409 => "Another task has the name.",
    }

    /// Responses of commands that change a task.
    pub ChangeErrors {
        403 => "The token lacks the scope, or the tenant has used its budget, and the revision is a run, adds Jobs or raises requests.",
        404 => "The task does not exist.",
        412 => "Another revision is the latest one.",
    }

    /// Responses of commands with manifests.
    pub ManifestErrors {
        400 => "A parameter, the encoding or the multipart structure is not valid.",
        415 => "The body is neither YAML nor multipart.",
    }

    /// Responses of commands with a computation.
    pub ComputationErrors {
        400 => "A parameter or a field of the computation is not valid.",
        415 => "The body is neither JSON nor multipart.",
        422 => "The idempotency key was used for another request, or no command can run here.",
    }

    /// Responses of the steps of a login.
    pub LoginErrors {
        401 => "The provider or Marea has refused the login.",
        404 => "The installation has no provider.",
        429 => "Too many logins at a time.",
        503 => "The provider does not answer.",
    }

    /// Response of uploads.
    pub NoStorage { 422 => "The cluster is simulated, or the installation has no storage for tasks." }

    /// Response of operations that read a task.
    pub AmbiguousId { 409 => "Several task ids end like this." }

    /// Response of operations that read results and runs.
    pub Busy { 429 => "Too many requests at a time." }

    /// Response of operations that read a run.
    pub NoRun {
        404 => "The task, the piece or the file does not exist, the task runs no such computation, or it has no pieces yet.",
    }
}
