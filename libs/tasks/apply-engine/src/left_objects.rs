//! Finds and deletes the objects that deleted tasks have left.

use std::time::Duration;

use task_model::{
    annotations,
    api::{KeptObjects, LeftObject, LeftState},
};

use crate::{
    Engine, StepError,
    api::{Accept, Call, SendDeadline, object_path},
    task_api::propagation_policy,
    view,
};

const FORBIDDEN: u16 = 403;

impl Engine {
    /// Returns the objects that still exist and belong to no other tenant. With `deletes`, also requests the deletion of
    /// those that are only kept.
    ///
    /// # Errors
    /// If the API server does not answer, or refuses a deletion.
    pub async fn find_left_objects(
        &self,
        kept: &KeptObjects,
        deletes: bool,
    ) -> Result<Vec<LeftObject>, StepError> {
        let account = self.api.for_session(
            kept.run_as.as_deref(),
            SendDeadline::unlimited(),
            Duration::ZERO,
        );

        let mut left = Vec::new();
        for object in &kept.objects {
            let mut add = |state| {
                left.push(LeftObject {
                    object: object.clone(),
                    target: kept.target.clone(),
                    state,
                })
            };
            let Some(kind) = crate::desired::find_known_kind(
                &object.api_version,
                &object.kind,
                &kept.extra_kinds,
            ) else {
                add(LeftState::Denied);
                continue;
            };

            let path = object_path(kind, &object.namespace, &object.name);
            let live = match account.send(&Call::get(&path, &[], Accept::Metadata)).await {
                Ok(response) => response.body,
                Err(error) if error.is_not_found() => continue,
                Err(error)
                    if error
                        .refusal()
                        .is_some_and(|refusal| refusal.code == FORBIDDEN) =>
                {
                    add(LeftState::Denied);
                    continue;
                }
                Err(error) => return Err(error.into()),
            };

            // The claims of a StatefulSet may lack the label.
            if !["", kept.tenant.as_str()].contains(&view::label(&live, annotations::TENANT)) {
                continue;
            }
            // Other tenants may have objects in a Namespace, or of a definition.
            let is_handed_over = kept.is_handed_over || kind.contains_objects();
            add(if is_handed_over {
                LeftState::HandedOver
            } else {
                LeftState::Kept
            });

            if deletes && !is_handed_over && !view::is_terminating(&live) {
                let call = Call::delete(
                    &path,
                    view::text(&live, "/metadata/uid"),
                    propagation_policy(kind),
                );
                account.send(&call).await.map(drop).or_else(|error| {
                    if error.is_not_found() {
                        Ok(())
                    } else {
                        Err(error)
                    }
                })?;
            }
        }

        Ok(left)
    }
}
