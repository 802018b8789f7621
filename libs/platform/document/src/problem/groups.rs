//! Summary of problems, one entry per kind of mistake.

use super::Problem;

/// Code of warnings from the API server. Their messages have the form `FIELD: TEXT`.
const CLUSTER_WARNING: &str = "cluster_warning";

/// Groups problems that differ only in their object and location. Returns the first problem and the size of each group,
/// errors first. Omits a warning from the API server if another problem covers the same field of the object.
pub fn group_problems(problems: &[Problem]) -> Vec<(&Problem, usize)> {
    let mut groups = Vec::<(&Problem, usize)>::new();
    for problem in problems
        .iter()
        .filter(|p| !is_covered_by_other(p, problems))
    {
        match groups
            .iter_mut()
            .find(|(first, _)| is_same_mistake(first, problem))
        {
            Some((_, n)) => *n += 1,
            None => groups.push((problem, 1)),
        }
    }
    groups.sort_by_key(|(problem, _)| problem.severity);
    groups
}

/// Returns true if the problems differ only in their object and location.
fn is_same_mistake(a: &Problem, b: &Problem) -> bool {
    (a.severity, &a.code, &a.field, &a.message) == (b.severity, &b.code, &b.field, &b.message)
        // Problems without an object are distinguished by their location.
        && (!a.object.is_empty() || (&a.file, a.line, a.column) == (&b.file, b.line, b.column))
}

/// Returns true for a warning from the API server about a field that another problem covers.
fn is_covered_by_other(problem: &Problem, all: &[Problem]) -> bool {
    problem.code == CLUSTER_WARNING
        && all.iter().any(|other| {
            let rest = problem.message.strip_prefix(&other.field);
            other.code != CLUSTER_WARNING
                && other.object == problem.object
                && !other.field.is_empty()
                && rest.is_some_and(|rest| rest.starts_with(':'))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_mistake_in_many_objects_is_one_group_and_errors_come_first() {
        let mut problems = (0..50)
            .map(|n| {
                Problem::warning("ignored", "without effect")
                    .at("spec.x")
                    .on(format!("Pod/p{n}"))
            })
            .collect::<Vec<_>>();
        problems.push(Problem::error("deadline", "not healthy").on("Pod/p7"));
        problems
            .push(Problem::warning("cluster_warning", "spec.x: deprecated in v1.2").on("Pod/p3"));
        problems
            .push(Problem::warning("cluster_warning", "spec.y: deprecated in v1.2").on("Pod/p3"));

        let groups = group_problems(&problems);
        let found = groups
            .iter()
            .map(|(p, n)| (p.code.as_str(), p.object.as_str(), *n))
            .collect::<Vec<_>>();

        assert_eq!(
            found,
            [
                ("deadline", "Pod/p7", 1),
                ("ignored", "Pod/p0", 50),
                ("cluster_warning", "Pod/p3", 1)
            ]
        );
    }
}
