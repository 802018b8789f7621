//! Refuses a node port that a revision uses twice.

use std::collections::HashMap;

use schema::kinds::Kind;
use task_model::SourceFile;

use crate::{object::Object, report::Report};

/// Reports each further use of a node port. One Service may use a port once per protocol.
pub fn check_node_ports(files: &[SourceFile], objects: &[Object], report: &mut Report) {
    let mut uses = HashMap::<i64, Vec<(usize, &str)>>::new();
    for (index, service) in objects
        .iter()
        .enumerate()
        .filter(|(_, object)| object.kind.id == Kind::Service)
    {
        let Some(spec) = service.root().get("spec") else {
            continue;
        };

        let ports = spec
            .list("ports")
            .into_iter()
            .map(|port| (port.get("nodePort"), port.text_of("protocol")));
        for (field, protocol) in ports.chain([(spec.get("healthCheckNodePort"), None)]) {
            let Some(field) = field else { continue };
            let Some(number) = field.int().filter(|number| *number != 0) else {
                continue;
            };

            let protocol = protocol.unwrap_or("TCP");
            let earlier = uses.entry(number).or_default();
            match earlier
                .iter()
                .find(|(user, used)| *user != index || *used == protocol)
            {
                None => earlier.push((index, protocol)),
                Some((user, _)) => {
                    let user = objects[*user].kind_and_name();
                    service.enter(files, report);
                    report.error(
                        &field,
                        "duplicate",
                        format!("{user} already uses the node port {number}; choose another, or remove the field"),
                    );
                }
            }
        }
    }
}
