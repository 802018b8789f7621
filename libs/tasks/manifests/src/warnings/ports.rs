//! Warns about conflicting ports of a pod's containers, which share one address.

use crate::{field::Field, report::Report};

/// A container port, with the properties that can conflict.
struct Port<'n> {
    field: Field<'n>,
    number: i64,
    protocol: &'n str,
    host_ip: &'n str,
    host_port: i64,
}

impl<'n> Port<'n> {
    fn of(field: Field<'n>) -> Option<Self> {
        let text = |key: &str| field.text_of(key).unwrap_or_default();
        let protocol = Some(text("protocol"))
            .filter(|p| !p.is_empty())
            .unwrap_or("TCP");
        let number = field.get("containerPort")?.int()?;
        let host_ip = text("hostIP");
        let host_port = field.get("hostPort").and_then(|f| f.int()).unwrap_or(0);
        Some(Self {
            number,
            protocol,
            host_ip,
            host_port,
            field,
        })
    }

    /// Describes the conflict with another port; `None` if there is none.
    fn describe_conflict(&self, other: &Self) -> Option<&'static str> {
        if (self.number, self.protocol) != (other.number, other.protocol) {
            return None;
        }
        if (self.host_ip, self.host_port) == (other.host_ip, other.host_port) {
            Some("the same port as")
        } else if self.host_port == 0 || other.host_port == 0 {
            Some("overlaps with")
        } else if self.host_port == other.host_port
            && self.host_ip.is_empty() != other.host_ip.is_empty()
        {
            Some("is ambiguous with")
        } else {
            None
        }
    }
}

/// Warns about duplicate ports and port names in a pod.
pub fn check(containers: &[Field<'_>], report: &mut Report) {
    let ports = containers
        .iter()
        .flat_map(|c| c.list("ports"))
        .filter_map(Port::of)
        .collect::<Vec<_>>();

    for (i, port) in ports.iter().enumerate() {
        if !port.host_ip.is_empty() && port.host_port == 0 {
            report.warn(
                &port.field,
                "ignored",
                "hostIP has no effect without hostPort; add hostPort or remove hostIP",
            );
        }

        for earlier in &ports[..i] {
            if let Some(conflict) = port.describe_conflict(earlier) {
                let message = format!(
                    "{conflict} {}: all containers share one address",
                    earlier.field.path()
                );
                report.warn(&port.field, "duplicate_port", message);
            }
        }

        let name = port.field.text_of("name").filter(|name| !name.is_empty());
        let first = ports[..i]
            .iter()
            .find(|earlier| name.is_some() && earlier.field.text_of("name") == name);
        if let Some(first) = first {
            let message = format!(
                "{} already has this name, and Services and probes use that port; rename one",
                first.field.path()
            );
            report.warn(
                &port.field.get_or_absent("name"),
                "duplicate_port_name",
                message,
            );
        }
    }
}
