use super::PodFailure;

#[test]
fn a_container_that_is_starting_has_no_problem() {
    for waiting in ["", "ContainerCreating", "PodInitializing"] {
        assert_eq!(PodFailure::of_container(waiting, "", 0), None);
    }
}

#[test]
fn the_end_of_a_container_explains_its_restarts() {
    let problem = |last_end, code| {
        PodFailure::of_container("CrashLoopBackOff", last_end, code).map(|p| p.to_string())
    };
    assert_eq!(
        problem("Error", 3).as_deref(),
        Some("the container keeps exiting with code 3")
    );
    assert_eq!(
        problem("OOMKilled", 137).as_deref(),
        Some("the container exceeds its memory limit")
    );
}
