//! Validates resource requests and limits.

use schema::quantity::Quantity;

use crate::{field::Field, names, report::Report};

/// Checks the resources that all containers of a pod share.
pub fn check_pod(spec: &Field<'_>, report: &mut Report) {
    let Some(resources) = spec.get("resources") else {
        return;
    };

    for (name, amount) in ["requests", "limits"]
        .iter()
        .flat_map(|list| resources.map(list))
    {
        if !matches!(name, "cpu" | "memory") && !name.starts_with("hugepages-") {
            let message = "a pod can only share cpu, memory and hugepages-…; move this resource to a container";
            report.error(&amount, "resources", message);
        }
    }

    if let Some(claims) = resources.get("claims").filter(|c| !c.node.is_empty()) {
        report.error(
            &claims,
            "resources",
            "a pod cannot share claims; move them to a container",
        );
    }

    check(spec, report);
    compare_with_containers(spec, &resources, report);
}

fn compare_with_containers(spec: &Field<'_>, resources: &Field<'_>, report: &mut Report) {
    for (name, request) in resources.map("requests") {
        if parse_amount(&request).is_some_and(|shared| find_peak_request(spec, name) > shared) {
            let message = format!(
                "the containers request more {name} than the pod; raise the request of the pod"
            );
            report.error(&request, "resources", message);
        }
    }

    for container in spec.list("containers") {
        for (name, limit) in container
            .get("resources")
            .map(|own| own.map("limits"))
            .unwrap_or_default()
        {
            let shared = resources
                .get_path(&["limits", name])
                .and_then(|field| parse_amount(&field));
            if shared
                .zip(parse_amount(&limit))
                .is_some_and(|(shared, own)| own > shared)
            {
                let message = format!(
                    "the {name} limit is larger than that of the pod; lower it, or raise the limit of the pod"
                );
                report.error(&limit, "resources", message);
            }
        }
    }
}

/// Returns the largest amount that the containers of a pod request at the same time. Init containers run one after the
/// other before the main containers. Only sidecars (`restartPolicy: Always`) continue to run.
fn find_peak_request(spec: &Field<'_>, name: &str) -> Quantity {
    let request_of = |container: &Field<'_>| {
        let amount = container
            .get_path(&["resources", "requests", name])
            .and_then(|field| parse_amount(&field));
        amount.unwrap_or_default()
    };

    let mut sidecars = Quantity::default();
    let mut largest = Quantity::default();
    for container in spec.list("initContainers") {
        let running = sidecars + request_of(&container);
        largest = largest.max(running);
        if container.text_of("restartPolicy") == Some("Always") {
            sidecars = running;
        }
    }

    let main = spec
        .list("containers")
        .iter()
        .map(request_of)
        .sum::<Quantity>();
    largest.max(sidecars + main)
}

/// Checks the resources of a container or pod.
pub fn check(parent: &Field<'_>, report: &mut Report) {
    let Some(resources) = parent.get("resources") else {
        return;
    };
    for (name, request) in resources.map("requests") {
        check_amount(name, &request, report);
        compare_with_limit(
            name,
            &request,
            resources.get_path(&["limits", name]),
            report,
        );
    }
    for (name, limit) in resources.map("limits") {
        check_amount(name, &limit, report);
    }
}

fn compare_with_limit(
    name: &str,
    request: &Field<'_>,
    limit: Option<Field<'_>>,
    report: &mut Report,
) {
    let Some(limit) = limit else {
        if !allows_overcommitment(name) {
            let message =
                format!("a request of {name} needs an equal limit; add it under resources.limits");
            report.error(request, "resources", message);
        }
        return;
    };

    let (Some(requested), Some(limit)) = (parse_amount(request), parse_amount(&limit)) else {
        return;
    };
    if requested > limit {
        report.error(
            request,
            "resources",
            format!("the {name} request is larger than the limit"),
        );
    } else if requested < limit && !allows_overcommitment(name) {
        report.error(
            request,
            "resources",
            format!("the {name} request must equal the limit"),
        );
    }
}

/// Returns true if pods may use more of a resource than they request. Devices such as GPUs, and huge pages, belong to
/// one pod at a time.
fn allows_overcommitment(name: &str) -> bool {
    !name.starts_with("hugepages-") && (!name.contains('/') || name.contains("kubernetes.io/"))
}

fn check_amount(name: &str, field: &Field<'_>, report: &mut Report) {
    let is_standard = name == "cpu"
        || name == "memory"
        || name == "ephemeral-storage"
        || name.starts_with("hugepages-");
    if names::check_qualified_name(name).is_some() || (!is_standard && !name.contains('/')) {
        let message = "unknown resource; expected cpu, memory, ephemeral-storage, hugepages-… or a name with a domain";
        report.error(field, "resources", message);
    }

    let Some(amount) = parse_amount(field) else {
        return;
    };
    if amount.is_negative() {
        report.error(field, "resources", "the amount must not be negative");
    }
    if !is_standard && !amount.is_whole() {
        report.error(
            field,
            "resources",
            format!("expected a whole number of {name}"),
        );
    }
}

/// Returns the amount of a quantity that is written as text or a number. Rounds it up to thousandths, as the API server
/// does before it validates requests and limits.
pub fn parse_amount(field: &Field<'_>) -> Option<Quantity> {
    let amount = match &field.node.data {
        crate::node::Data::String(text) => Quantity::parse(text),
        crate::node::Data::Number(number) => Quantity::parse(&number.to_string()),
        _ => None,
    };
    amount.map(Quantity::round_up_to_milli)
}
