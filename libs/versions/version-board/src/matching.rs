//! Finds the service that a workload belongs to.

use std::collections::{HashMap, HashSet};

use crate::{Name, RunningWorkload, ServiceSummary, image::ImageRef};

#[cfg(test)]
mod tests;

/// Labels that name a service, the most precise first.
pub const SERVICE_LABELS: [&str; 3] = ["app.kubernetes.io/name", "app", "k8s-app"];

/// Services that pipelines reported, by name and by the repository of their image.
#[derive(Debug, Default)]
pub struct ReportedServices<'a> {
    services: HashSet<&'a Name>,
    /// `None` if several services share the image.
    by_repository: HashMap<&'a str, Option<&'a Name>>,
    /// Services such as `shop.checkout`, which come from paths in CDEvents, by their last part. `None` if several share
    /// it.
    by_last_part: HashMap<&'a str, Option<&'a Name>>,
    /// Services that were reported as removed everywhere.
    removed: HashSet<&'a Name>,
    /// Services that the label of a workload names.
    labeled: HashSet<&'a Name>,
    /// Labels that workloads of several components share.
    charts: HashSet<&'a Name>,
}

impl<'a> ReportedServices<'a> {
    /// Indexes the services and the workloads of a tenant.
    pub fn new(
        services: impl IntoIterator<Item = (&'a Name, &'a ServiceSummary)>,
        workloads: impl IntoIterator<Item = &'a RunningWorkload>,
    ) -> Self {
        let mut reported = Self::default();
        for (name, summary) in services {
            reported.services.insert(name);
            for repository in summary.image_repositories() {
                index_unique(&mut reported.by_repository, repository, name);
            }
            if summary.is_removed() {
                reported.removed.insert(name);
            } else if let Some((_, last)) = name.as_str().rsplit_once('.') {
                index_unique(&mut reported.by_last_part, last, name);
            }
        }

        let mut by_label = HashMap::<_, Vec<_>>::new();
        for workload in workloads {
            workload
                .labeled_service
                .iter()
                .for_each(|label| by_label.entry(label).or_default().push(workload));
        }

        for (label, parts) in by_label {
            let is_reported = reported.services.contains(label);
            let components: HashSet<_> = parts
                .iter()
                .filter_map(|part| part.component.as_ref())
                .collect();
            // A reported service keeps all parts unless its image shows which of them it is.
            let has_row = !is_reported
                || parts
                    .iter()
                    .any(|part| reported.find_by_image(part) == Some(label));

            reported
                .charts
                .extend((components.len() > 1 && has_row).then_some(label));
            reported.labeled.extend(is_reported.then_some(label));
        }

        reported
    }

    fn find_by_image(&self, workload: &RunningWorkload) -> Option<&'a Name> {
        workload.images.iter().find_map(|image| {
            self.by_repository
                .get(ImageRef::parse(image).repository)
                .copied()
                .flatten()
        })
    }

    /// Returns `<label>-<component>` for a part of a chart, unless it runs the image of the service with that label.
    fn name_component(&self, workload: &RunningWorkload) -> Option<Name> {
        let label = workload
            .labeled_service
            .as_ref()
            .filter(|label| self.charts.contains(label))?;
        let name: Name = format!("{label}-{}", workload.component.as_ref()?)
            .parse()
            .ok()?;
        (self.services.contains(&name) || self.find_by_image(workload) != Some(label))
            .then_some(name)
    }

    /// Returns the service of a workload: a reported one by label, by the application that it is a part of, by image
    /// or by the end of its name, else the one that the label, the workload or the image is named after. `None` if no
    /// name is valid.
    pub fn find_service(&self, workload: &RunningWorkload) -> Option<Name> {
        let component = self.name_component(workload);
        let label = component.as_ref().or(workload.labeled_service.as_ref());
        let own_name = label.or(workload.own_name.as_ref());
        let mut names = own_name.into_iter().chain(&workload.part_of);
        let named = names.find(|name| self.services.contains(name));

        // A removed service may have a successor under another name.
        if let Some(name) = named.filter(|name| !self.removed.contains(name)) {
            return Some(name.clone());
        }

        // A pipeline may report a service under another name than its label, so the image finds it. But if another
        // workload's label names the reported service, this one is a different service with the same image.
        let by_image = self
            .find_by_image(workload)
            .filter(|name| label.is_none() || !self.labeled.contains(name));
        let by_last_part =
            own_name.and_then(|name| self.by_last_part.get(name.as_str()).copied().flatten());

        let found = by_image.or(by_last_part).or(named).or(own_name);
        found.cloned().or_else(|| {
            ImageRef::parse(workload.images.first()?)
                .name()
                .parse()
                .ok()
        })
    }
}

/// Adds a service to an index. A key that several services share identifies none.
fn index_unique<'a>(index: &mut HashMap<&'a str, Option<&'a Name>>, key: &'a str, name: &'a Name) {
    let known = index.entry(key).or_insert(Some(name));
    *known = known.filter(|known| *known == name);
}
