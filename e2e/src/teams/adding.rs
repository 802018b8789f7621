//! Checks of `k8s/team`.

use super::Person;
use crate::user::{Ran, User, assert_says, run};

async fn run_team(user: &User, words: &str) -> Ran {
    run(user.script("k8s/team", words)).await
}

pub(super) async fn add_team<'a>(
    user: &'a User,
    tenant: &'static str,
    options: &str,
) -> Person<'a> {
    let token = run_team(user, &format!("{tenant} {options}"))
        .await
        .expect_success()
        .trim()
        .to_owned();
    assert!(
        token.starts_with("mrt_"),
        "expected only a token, not: {token}"
    );
    Person {
        user,
        tenant,
        token,
    }
}

/// Returns what the services may do outside the namespaces of tenants.
async fn list_rights(user: &User) -> String {
    let columns = "custom-columns=:.metadata.name,:.rules,:.subjects";
    user.kubectl(&format!(
        "get clusterroles,clusterrolebindings,roles,rolebindings -o {columns}"
    ))
    .await
}

/// Adds `alpha` with the share 1, and `beta` with the share 3.
pub(super) async fn add_teams(user: &User) -> (Person<'_>, Person<'_>) {
    let rights = list_rights(user).await;
    let alpha = add_team(user, "alpha", "--cpu 2").await;
    let beta = add_team(user, "beta", "--cpu 200m --memory 3Gi").await;
    let fields = "{.spec.fairSharing.weight},{..resources[?(@.name=='cpu')].borrowingLimit},\
        {..resources[?(@.name=='memory')].borrowingLimit}";
    let read_limits = async || {
        user.kubectl(&format!("get clusterqueue marea-beta -o jsonpath={fields}"))
            .await
    };
    assert_eq!(read_limits().await, "1,200m,3Gi");

    let printed = run_team(user, "beta --cpu 1500m --share 3")
        .await
        .expect_success();
    assert_eq!(printed, "", "a second run has printed a token");
    assert_eq!(read_limits().await, "3,1500m,3Gi");
    assert_says(
        &Person::administrator(user)
            .marea("tenant show beta")
            .await
            .expect_success(),
        "1500m",
    );
    assert_says(&beta.kubectl("get networkpolicies").await, "tenant-default");
    assert_eq!(
        list_rights(user).await,
        rights,
        "a team has changed the rights of the services"
    );
    (alpha, beta)
}

/// Adds a team to an installation without Kueue, where its ResourceQuota has the limits.
pub async fn check_team_without_shares(user: &User) {
    for (words, code, reason) in [
        ("Lab", 2, "small letters, digits and dashes"),
        ("lab --memory 16", 2, "an amount with its unit"),
        ("lab --share 0", 2, "a weight above 0"),
        ("lab --worker-memory 32Gi", 2, "raise --memory, too"),
        ("default", 1, "exists and is not one of a tenant"),
        (
            "lab --tenant-context other",
            2,
            "runs its tasks in its own cluster",
        ),
    ] {
        let ran = run_team(user, words).await;
        assert_says(&ran.err, reason);
        assert_eq!(ran.code, Some(code), "{}", ran.err);
    }
    let lab = add_team(user, "lab", "--cpu 2 --memory 3Gi").await;
    let computation = "run numbers --range 1..3 --image busybox:1 --timeout 5m -- echo";
    assert_eq!(lab.marea(computation).await.expect_success(), "1\n2\n3\n");

    assert_eq!(
        run_team(user, "lab --cpu 1").await.expect_success(),
        "",
        "a second run has printed a token"
    );
    let limits = r"jsonpath={.spec.hard.requests\.cpu},{.spec.hard.requests\.memory}";
    assert_eq!(
        lab.kubectl(&format!("get resourcequota tenant -o {limits}"))
            .await,
        "1,3Gi"
    );

    let large =
        "run large --range 1..1 --image busybox:1 --memory 128Mi..16Gi --timeout 5m -- echo";
    run_team(user, "lab --memory 64Gi").await.expect_success();
    assert_says(&lab.marea(large).await.err, "k8s/team --worker-memory");
    run_team(user, "lab --worker-memory 16Gi")
        .await
        .expect_success();
    assert_says(
        &run_team(user, "lab --cpu 2").await.err,
        "at most 16Gi per worker",
    );
    assert_eq!(lab.marea(large).await.expect_success(), "1\n");
}
