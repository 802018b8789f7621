use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use jiff::{SignedDuration, Timestamp};
use task_model::{Tenant, TenantName};
use version_board::{
    ControllerKind, HistoryEntry, Name, PodCounts, Release, ReportSource, RunningWorkload,
    ServiceHistory,
};

use super::{BoardInput, BoardSnapshot};
use crate::{
    histories::KnownHistory, namespace_owners::NamespaceOwners, objects::WorkloadKey,
    observed_environment::ObservedEnvironment,
};

const SERVICES: usize = 500;
const ENVIRONMENTS: usize = 5;
/// Releases that each environment has had.
const RELEASES: usize = 10;

fn time(second: usize) -> Timestamp {
    Timestamp::from_second(1_700_000_000 + i64::try_from(second).unwrap()).unwrap()
}

fn image(service: usize, release: usize) -> String {
    format!("registry.example/shop/service-{service}:1.{release}.0")
}

fn environment(place: usize) -> Name {
    format!("environment-{place}").parse().unwrap()
}

fn history(service: usize) -> KnownHistory {
    let mut history = ServiceHistory::default();
    for (place, release) in
        (0..ENVIRONMENTS).flat_map(|place| (0..RELEASES).map(move |release| (place, release)))
    {
        let (by, link) = (
            Some("Ada".to_owned()),
            Some(format!("https://ci.example/{service}/{release}")),
        );
        let (at, release) = (
            time(release * 3_600 + place),
            Some(Release::of_image(&image(service, release))),
        );
        history.insert(
            environment(place),
            HistoryEntry {
                at,
                release,
                by,
                link,
                source: ReportSource::Pipeline,
            },
        );
    }
    KnownHistory::new(1, &history)
}

fn observe(place: usize) -> ObservedEnvironment {
    let mut observed = ObservedEnvironment::new([]);
    for service in 0..SERVICES {
        let name = format!("service-{service}");
        let release = RELEASES - 1 - place;
        let workload = RunningWorkload {
            labeled_service: Some(name.parse().unwrap()),
            own_name: None,
            part_of: None,
            component: None,
            images: [image(service, release).into()].into(),
            is_main_image_known: true,
            has_images_of_pods: false,
            pods: PodCounts {
                desired: 3,
                desired_updated: 3,
                total: 3,
                updated: 3,
                ready: 3,
            },
            is_observed: true,
            stall: None,
            is_progressing: false,
            template_changed: Some(time(release * 3_600)),
            images_changed: Some(time(release * 3_600)),
            incomplete_since: None,
            trial: None,
        };
        let key = WorkloadKey {
            namespace: "shop".into(),
            name: name.into(),
            kind: ControllerKind::Deployment,
        };
        observed.set_workload(key, workload, time(0));
    }
    observed
}

fn compute(
    tenant: &TenantName,
    services: &BTreeMap<Name, KnownHistory>,
    environments: &[(Name, Option<ObservedEnvironment>)],
) -> BoardSnapshot {
    let mut owners = NamespaceOwners::new(true);
    owners.replace_tenants(vec![], vec![]);
    let deadline = SignedDuration::from_mins(10);
    let input = BoardInput {
        tenant,
        services: Some(services),
        environments,
        owners: &owners,
        deadline,
    };
    input.compute(time(RELEASES * 3_600), 0)
}

#[test]
fn a_large_board_is_computed_fast_in_little_memory() {
    testkit::require_linux!("measuring memory");
    let read_memory = || testkit::processes::read_memory(std::process::id(), "VmRSS") << 10;
    let before = read_memory();
    let services = (0..SERVICES)
        .map(|n| (format!("service-{n}").parse().unwrap(), history(n)))
        .collect();
    let environments: Vec<_> = (0..ENVIRONMENTS)
        .map(|place| (environment(place), Some(observe(place))))
        .collect();
    let tenant = Tenant::local().name;
    let began = Instant::now();
    let snapshot = compute(&tenant, &services, &environments);
    let took = began.elapsed();
    let memory = read_memory().saturating_sub(before);
    assert_eq!(snapshot.board.services.len(), SERVICES);
    assert!(
        snapshot
            .board
            .services
            .iter()
            .all(|row| row.cells.len() == ENVIRONMENTS)
    );
    // Unoptimized code takes many times as long.
    let limit = Duration::from_millis(if cfg!(debug_assertions) { 5_000 } else { 50 });
    testkit::compare_speed("computing a large board", took, limit);
    assert!(memory < 100 << 20, "{} MiB", memory >> 20);
}

#[test]
fn changes_appear_after_the_clock_was_set_back() {
    let snapshot = compute(&Tenant::local().name, &BTreeMap::new(), &[]);
    let (now, changes) = (snapshot.at, snapshot.changes);
    assert!(
        snapshot.is_current(now, changes + 1),
        "many changes at once are collected"
    );
    assert!(!snapshot.is_current(now - SignedDuration::from_hours(1), changes + 1));
}

#[test]
fn a_row_has_no_environments_of_other_services() {
    let names: Vec<Name> = ["checkout", "payments"]
        .map(|name| name.parse().unwrap())
        .to_vec();
    let services = names.iter().map(|name| {
        let mut history = ServiceHistory::default();
        let preview = format!("preview-of-{name}").parse().unwrap();
        let release = Some(Release::of_image("shop/web:1"));
        let entry = HistoryEntry {
            at: time(0),
            release,
            by: None,
            link: None,
            source: ReportSource::Pipeline,
        };
        history.insert(preview, entry);
        (name.clone(), KnownHistory::new(1, &history))
    });
    let (services, owners, tenant) = (
        services.collect(),
        NamespaceOwners::new(true),
        Tenant::local().name,
    );
    let deadline = SignedDuration::from_mins(10);
    let input = BoardInput {
        tenant: &tenant,
        services: Some(&services),
        environments: &[],
        owners: &owners,
        deadline,
    };
    input.visit_rows(|row| assert_eq!(row.environments.len(), 1, "{}", row.name));
    assert_eq!(input.compute(time(1), 0).board.environments.len(), 2);
}
