//! Refuses objects with a [`StandIn`] or a hidden value in place of their real content.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use schema::kinds::Kind;

use crate::{
    field::Field,
    object::Object,
    policy::annotations::{ENCRYPTED, SECRET_COPIES},
    redaction_mark::REDACTED,
    report::Report,
    stand_ins::StandIn,
};

/// Reports a value that was hidden before it was sent.
pub fn report_redacted_value(field: &Field<'_>, report: &mut Report) {
    let message = format!(
        "{REDACTED} stands for a value that `marea get` has hidden, or that the server cannot decrypt; send the real \
         value"
    );
    report.error(field, "redacted_value", message);
}

fn refuse_redacted_copies(field: &Field<'_>, report: &mut Report) {
    if field.text().is_some_and(|text| text.contains(REDACTED)) {
        report_redacted_value(field, report);
    }
    for child in field.entries().map(|(_, child)| child).chain(field.items()) {
        refuse_redacted_copies(&child, report);
    }
}

/// Reports the first stand-in of an object, and its hidden copies of a Secret's values.
pub fn check(object: &Object, report: &mut Report) {
    if object.annotation(SECRET_COPIES).is_some() {
        refuse_redacted_copies(&object.root(), report);
    }

    // The controllers of extra kinds may decrypt, as that of a SopsSecret does.
    let may_be_encrypted = object.kind.is_extra
        || object
            .annotation(ENCRYPTED)
            .is_some_and(|mark| mark.text() == Some("true"));
    let is_refused = |stand_in: StandIn| stand_in == StandIn::LfsPointer || !may_be_encrypted;

    for (key, field) in object.root().entries() {
        let is_base64 = key == "binaryData" || (key == "data" && object.kind.id == Kind::Secret);
        let Some((field, stand_in)) = search_field(&field, is_base64, &is_refused) else {
            continue;
        };

        let mut message = format!("the value {}", stand_in.describe());
        if stand_in != StandIn::LfsPointer {
            message +=
                &format!("; if the pods decrypt it, add the annotation `{ENCRYPTED}: \"true\"`");
        }
        return report.error(&field, "stand_in", message);
    }
}

fn search_field<'n>(
    field: &Field<'n>,
    is_base64: bool,
    is_refused: &dyn Fn(StandIn) -> bool,
) -> Option<(Field<'n>, StandIn)> {
    let Some(text) = field.text() else {
        let mut children = field.entries().map(|(_, child)| child).chain(field.items());
        return children.find_map(|child| search_field(&child, is_base64, is_refused));
    };

    let decoded = if is_base64 {
        STANDARD.decode(text.replace(['\n', '\r'], "")).ok()
    } else {
        None
    };
    let stand_in = StandIn::find(decoded.as_deref().unwrap_or(text.as_bytes()))?;
    is_refused(stand_in).then(|| (field.clone(), stand_in))
}
