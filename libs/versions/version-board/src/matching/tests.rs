use jiff::Timestamp;

use super::ReportedServices;
use crate::{
    Name, PodCounts, Release, RunningWorkload, ServiceHistory, ServiceSummary,
    history::{HistoryEntry, ReportSource},
};

fn reported(image: &str) -> ServiceSummary {
    let release = Some(Release::of_image(image));
    let mut history = ServiceHistory::default();
    let entry = HistoryEntry {
        at: Timestamp::UNIX_EPOCH,
        release,
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    };
    history.insert("pro".parse().unwrap(), entry);
    ServiceSummary::new(&history)
}

fn workload(label: Option<&str>, image: &str) -> RunningWorkload {
    RunningWorkload {
        labeled_service: label.map(|label| label.parse().unwrap()),
        own_name: None,
        part_of: None,
        component: None,
        images: [image.into()].into(),
        is_main_image_known: true,
        has_images_of_pods: false,
        pods: PodCounts::default(),
        is_observed: true,
        stall: None,
        is_progressing: false,
        template_changed: None,
        images_changed: None,
        incomplete_since: None,
        trial: None,
    }
}

fn find(services: &[(Name, ServiceSummary)], label: Option<&str>, image: &str) -> String {
    find_among(services, &[], &workload(label, image))
}

fn find_among(
    services: &[(Name, ServiceSummary)],
    others: &[RunningWorkload],
    workload: &RunningWorkload,
) -> String {
    let reported = ReportedServices::new(
        services.iter().map(|(name, summary)| (name, summary)),
        others,
    );
    reported.find_service(workload).unwrap().to_string()
}

#[test]
fn a_label_names_the_service_and_an_image_replaces_a_missing_label() {
    let services = [("checkout".parse().unwrap(), reported("shop/payments:1"))];
    assert_eq!(find(&services, Some("checkout"), "other:1"), "checkout");
    assert_eq!(find(&services, None, "shop/payments:2"), "checkout");
    assert_eq!(
        find(&services, Some("checkout-web"), "shop/payments:2"),
        "checkout"
    );
}

#[test]
fn another_service_with_the_same_image_keeps_its_label() {
    let services = [("web".parse().unwrap(), reported("shop/app:1"))];
    let (web, worker) = (
        workload(Some("web"), "shop/app:1"),
        workload(Some("worker"), "shop/app:1"),
    );
    assert_eq!(
        find_among(&services, &[web.clone(), worker.clone()], &worker),
        "worker"
    );
    let canary = RunningWorkload {
        own_name: Some("canary".parse().unwrap()),
        ..workload(None, "shop/app:2")
    };
    assert_eq!(
        find_among(&services, &[web, canary.clone()], &canary),
        "web"
    );
}

#[test]
fn workloads_without_reports_have_a_name_too() {
    assert_eq!(find(&[], Some("checkout"), "shop/payments:1"), "checkout");
    let unlabeled = RunningWorkload {
        own_name: Some("menu".parse().unwrap()),
        ..workload(None, "nginx:1")
    };
    assert_eq!(find_among(&[], &[], &unlabeled), "menu");
    assert_eq!(find(&[], None, "registry:5000/shop/payments:1"), "payments");
}

#[test]
fn an_image_of_several_services_identifies_none() {
    let services = [
        ("one".parse().unwrap(), reported("shop/app:1")),
        ("two".parse().unwrap(), reported("shop/app:1")),
    ];
    assert_eq!(find(&services, Some("three"), "shop/app:1"), "three");
}

#[test]
fn several_workloads_may_be_parts_of_a_reported_service() {
    let services = [("marea".parse().unwrap(), reported("ghcr.io/marea/tally:1"))];
    let part = RunningWorkload {
        part_of: Some("marea".parse().unwrap()),
        ..workload(Some("ingest"), "marea/ingest:1")
    };
    let found = [&services[..], &[]].map(|services| find_among(services, &[], &part));
    assert_eq!(found, ["marea", "ingest"]);
}

#[test]
fn a_service_from_a_path_has_the_workload_of_its_last_part_unless_another_one_has_that_name() {
    let service = |name: &str, summary| (name.parse::<Name>().unwrap(), summary);
    let from_path = service("shop.web", reported("chart:1"));
    let find_beside = |other| find(&[from_path.clone(), other], Some("web"), "nginx:1");
    assert_eq!(find_beside(service("mail", reported("mail:1"))), "shop.web");
    assert_eq!(find_beside(service("blog.web", reported("blog:1"))), "web");
    assert_eq!(find_beside(service("web", reported("web:1"))), "web");
    let mut history = ServiceHistory::default();
    let removal = HistoryEntry {
        at: Timestamp::UNIX_EPOCH,
        release: None,
        by: None,
        link: None,
        source: ReportSource::Pipeline,
    };
    history.insert("pro".parse().unwrap(), removal);
    assert_eq!(
        find_beside(service("web", ServiceSummary::new(&history))),
        "shop.web"
    );
}

#[test]
fn each_component_of_a_chart_is_a_service_and_the_reported_image_keeps_the_name() {
    let parts = [("web", "storefront:2"), ("db", "postgres:16")].map(|(component, image)| {
        RunningWorkload {
            component: component.parse().ok(),
            ..workload(Some("shop"), image)
        }
    });
    let name_parts = |services: &[_]| {
        parts
            .each_ref()
            .map(|part| find_among(services, &parts, part))
    };
    assert_eq!(name_parts(&[]), ["shop-web", "shop-db"]);
    assert_eq!(
        name_parts(&[("shop".parse().unwrap(), reported("storefront:1"))]),
        ["shop", "shop-db"]
    );
    assert_eq!(
        name_parts(&[("shop".parse().unwrap(), reported("mirror/storefront:1"))]),
        ["shop", "shop"]
    );
    assert_eq!(find_among(&[], &parts[..1], &parts[0]), "shop");
}
