//! Protects the values that a chart has generated, and reports its certificates before they expire. Pure.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::{SignedDuration, Timestamp};
use manifests::Certificate;
use serde_json::Value;
use task_model::{Health, Problem, status::CERTIFICATE_EXPIRES};

use crate::{
    Observation,
    desired::{DesiredObject, ObjectPair, VALUE_MAPS},
    problems::shorten,
};

/// Time before its end from which a certificate is reported. It leaves room for a monthly release.
const NOTICE_TIME: SignedDuration = SignedDuration::from_hours(30 * 24);
/// Reason shown for a Secret whose certificate is about to expire.
const EXPIRES: &str = "CertificateExpires";

/// Returns an error for each setting whose generated values would be replaced, although the command line has neither
/// seen them nor was asked to.
pub(crate) fn find_replaced_values(pairs: &[ObjectPair]) -> Vec<Problem> {
    let mut problems = vec![];
    for (desired, live) in pairs {
        let Some(live) = live else { continue };
        problems.extend(find_renamed_key(desired, live));

        let generated = &desired.generated;
        let replaced: Vec<_> = desired
            .list_other_values(live)
            .filter(|key| generated.all.contains(key) && !generated.replaceable.contains(key))
            .filter(|key| VALUE_MAPS.iter().any(|map| live[map].get(key).is_some()))
            .map(|key| format!("`{key}`"))
            .collect();
        if replaced.is_empty() {
            continue;
        }

        let text = format!(
            "exists, and this revision has other generated values for {}: apply its chart again to keep the live ones, or \
             add `--regenerate {}`",
            shorten(&replaced.join(", ")),
            desired.object
        );
        problems.push(desired.locate_problem(Problem::error("generated_value_exists", text)));
    }
    problems
}

/// Returns an error if a generated key leaves a Secret while another one comes. Its pods would get a new password.
fn find_renamed_key(desired: &DesiredObject, live: &Value) -> Option<Problem> {
    let generated = &desired.generated;
    let earlier = desired.earlier.as_ref()?;
    let old = generated
        .dropped
        .iter()
        .find(|key| earlier["data"].get(key).is_some())?;
    let new = generated
        .all
        .iter()
        .find(|key| live["data"].get(key).is_none())?;

    let text = format!(
        "the generated value of `{old}` would give way to a new one in `{new}`: keep the name of the key, set the value \
         with --values, or give it up with `--regenerate {}/{old}`",
        desired.object
    );
    Some(desired.locate_problem(Problem::error("generated_value_exists", text)))
}

/// Returns warnings about kept certificates that expire soon, and about values of the files that are not applied.
pub(crate) fn describe_changes(pairs: &[ObjectPair]) -> Vec<Problem> {
    let mut warnings = vec![];
    for pair @ (desired, _) in pairs {
        if desired.has_ignored_values {
            let text = "keeps its values, because it is marked as never updated in the cluster; remove the mark there \
                        to apply those of the files";
            warnings.push(desired.locate_problem(Problem::warning("values_kept", text)));
        }

        let now = Timestamp::from_millisecond(desired.stamp.cast_signed()).unwrap_or_default();
        if let Some(certificate) = find_kept_certificate(pair)
            && certificate.expires().duration_since(now) < NOTICE_TIME
        {
            let text = describe_expiry(desired, &certificate, now);
            warnings.push(desired.locate_problem(Problem::warning(CERTIFICATE_EXPIRES, text)));
        }
    }
    warnings
}

/// Shows a Secret as degraded when its certificate is about to expire, because no revision may come in time. That
/// changes no verdict.
pub(crate) fn mark_expiring_certificates(
    pairs: &[ObjectPair],
    observation: &mut Observation,
    now: Timestamp,
) {
    for (index, pair @ (desired, _)) in pairs.iter().enumerate() {
        let Some(certificate) = find_kept_certificate(pair) else {
            continue;
        };

        // Otherwise a short-lived certificate would never be healthy.
        let notice = certificate.expires() - NOTICE_TIME.min(certificate.lifetime().abs() / 3);
        if now < notice {
            observation.check_by(Some(notice));
        } else {
            let status = &mut observation.objects[index];
            status.health = Health::Degraded;
            status.reason = EXPIRES.to_owned();
            status.message = describe_expiry(desired, &certificate, now);
        }
    }
}

/// Returns the certificate that expires first among the generated values that a Secret keeps.
fn find_kept_certificate((desired, live): &ObjectPair) -> Option<Certificate> {
    let live = live.as_ref()?;
    if !desired.is_secret() {
        return None;
    }

    let mut certificates = vec![];
    for key in &desired.generated.all {
        if let Some(value) = desired.read_value(live, "data", key)
            && desired.read_value(&desired.manifest, "data", key).as_ref() == Some(&value)
        {
            certificates.extend(Certificate::parse_all(
                &STANDARD.decode(value).unwrap_or_default(),
            ));
        }
    }
    certificates.into_iter().min_by_key(Certificate::expires)
}

fn describe_expiry(secret: &DesiredObject, certificate: &Certificate, now: Timestamp) -> String {
    let end = certificate.expires();
    format!(
        "its generated certificate {} on {}: apply the chart with `--regenerate {}`",
        if end > now { "expires" } else { "has expired" },
        end.strftime("%Y-%m-%d"),
        secret.object
    )
}
