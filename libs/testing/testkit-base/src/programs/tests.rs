use super::*;

#[test]
fn the_script_installs_the_version_that_tests_use() {
    let script =
        std::fs::read_to_string(crate::workspace().join("libs/testing/testkit/servers/install.sh"))
            .unwrap();
    assert!(script.contains(&format!("\npackaged_kubernetes={DEFAULT_KUBERNETES}\n")));
    let module = std::fs::read_to_string(
        crate::workspace().join("libs/testing/testkit/servers/kubernetes/go.mod"),
    )
    .unwrap();
    let built = script
        .lines()
        .find_map(|line| line.strip_prefix("built_kubernetes="))
        .unwrap();
    assert!(module.contains(&format!("k8s.io/kubernetes v{built}\n")));
}
