//! Limits the problems that a message or response carries.

use super::Problem;

/// Problems per fact or response. Further ones are dropped, warnings first.
pub const MAX_REPORTED_PROBLEMS: usize = 100;
/// Length of a problem's message.
pub const MAX_PROBLEM_MESSAGE_BYTES: usize = 1_000;

/// Keeps at most [`MAX_REPORTED_PROBLEMS`], errors first so that warnings cannot push out the error that
/// rejected a revision. Shortens each message to [`MAX_PROBLEM_MESSAGE_BYTES`].
pub fn limit_problems(mut problems: Vec<Problem>) -> Vec<Problem> {
    problems.sort_by_key(|problem| !problem.is_error());
    problems.truncate(MAX_REPORTED_PROBLEMS);
    for problem in &mut problems {
        let end = problem
            .message
            .floor_char_boundary(MAX_PROBLEM_MESSAGE_BYTES);
        problem.message.truncate(end);
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_do_not_displace_errors() {
        let warnings = (0..MAX_REPORTED_PROBLEMS).map(|n| Problem::warning("w", n.to_string()));
        let long = Problem::error("e", "é".repeat(MAX_PROBLEM_MESSAGE_BYTES));
        let limited = limit_problems(warnings.chain([long]).collect());
        assert_eq!(
            (
                limited.len(),
                limited[0].code.as_str(),
                limited[1].message.as_str()
            ),
            (MAX_REPORTED_PROBLEMS, "e", "0")
        );
        assert_eq!(limited[0].message.len(), MAX_PROBLEM_MESSAGE_BYTES);
    }
}
