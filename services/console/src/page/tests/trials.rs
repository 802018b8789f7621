use jiff::Timestamp;
use task_model::{Health, ObjectStatus, Problem, State, TaskStatus, trial::TrialStep};

use super::{object, status};
use crate::page::{ObjectChoice, TaskDetails, UploadForm, confirm_revert, task_live, upload};

fn render_task(shown: &TaskStatus) -> String {
    task_live(
        shown,
        &TaskDetails::default(),
        &ObjectChoice::default(),
        Timestamp::UNIX_EPOCH,
    )
    .into_string()
}

#[test]
fn every_form_for_manifests_offers_a_take_over() {
    let mut form = UploadForm::default();
    let replacement = UploadForm {
        replaces: Some(("id".into(), "shop".into())),
        ..form.clone()
    };
    for page in [
        upload(&form, None),
        upload(&replacement, None),
        confirm_revert(
            &status(""),
            &crate::page::RevertPage {
                to: 1,
                ..crate::page::RevertPage::default()
            },
            None,
        ),
    ] {
        assert!(
            page.into_string()
                .contains(r#"name="take_over" value="true">"#)
        );
    }
    form.options.take_over = true;
    assert!(
        upload(&form, None)
            .into_string()
            .contains(r#"name="take_over" value="true" checked>"#)
    );
}

#[test]
fn a_trial_shows_its_step_and_only_a_canary_can_be_approved() {
    for step in [
        TrialStep::CheckingCopy,
        TrialStep::Canary,
        TrialStep::Updating,
    ] {
        let copy = ObjectStatus {
            reason: step.as_str().into(),
            ..object("web-trial", Health::Progressing, step.describe())
        };
        let page = render_task(&TaskStatus {
            objects: vec![copy],
            trial_step: Some(step),
            live_revision: Some(1),
            ..status("")
        });
        assert!(
            page.contains(r#"/revert?to=1" data-needs="tasks" data-key="abort""#),
            "{page}"
        );
        assert!(
            page.contains(&format!(
                "Rollout with Deployment/web-trial: {}",
                step.describe()
            )),
            "{page}"
        );
        assert_eq!(
            page.contains(r#"name="revision" value="2""#),
            step == TrialStep::Canary,
            "{page}"
        );
    }
}

#[test]
fn a_finished_task_names_edits_and_services_without_pods_once_at_the_top() {
    let edited = ObjectStatus {
        reason: "Edited".into(),
        ..object("web", Health::Degraded, "the image was edited")
    };
    let mut service = ObjectStatus {
        reason: "NoReadyPods".into(),
        ..object("web", Health::Healthy, "no ready pod")
    };
    service.object.kind = "Service".into();
    let page = render_task(&TaskStatus {
        state: State::Done,
        objects: vec![edited, service],
        ..status("")
    });
    let (top, _) = page.split_once("<dl").expect("the details");
    for text in ["the image was edited", "Service/web: no ready pod"] {
        assert_eq!(top.matches(text).count(), 1, "{top}");
    }
}

#[test]
fn a_deleted_task_names_the_volume_claims_that_were_deleted() {
    let mut shown = TaskStatus {
        state: State::RolledBack,
        objects: vec![],
        ..status("")
    };
    assert!(!render_task(&shown).contains("deleted-claims"));
    shown.revisions[0].problems =
        vec![Problem::warning("claim_deleted", "deleted").on("PersistentVolumeClaim/data")];
    let page = render_task(&shown);
    assert!(
        page.contains("1 volume claim was deleted") && page.contains("PersistentVolumeClaim/data"),
        "{page}"
    );
}
