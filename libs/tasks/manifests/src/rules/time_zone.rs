//! Validates time zone names. The API server looks them up with Go's `time.LoadLocation`, which is case-sensitive.

use document::time_zone::find_time_zone;

/// Describes why a time zone name is invalid, and suggests the closest valid one. `None` if it is valid.
pub fn find_problem(name: &str) -> Option<String> {
    let problem = find_time_zone(name).err()?;
    if name.is_empty() || name.eq_ignore_ascii_case("local") {
        return Some(
            "expected a name from the tz database, for example Europe/Berlin or Etc/UTC".to_owned(),
        );
    }
    Some(explain_offset(name).unwrap_or(problem))
}

/// Returns advice for offsets such as `UTC+2`, which are not valid names.
fn explain_offset(name: &str) -> Option<String> {
    let digits = name.trim_start_matches(|c: char| c.is_ascii_alphabetic());
    let (sign, hours) = digits
        .split_at_checked(1)
        .filter(|(sign, _)| matches!(*sign, "+" | "-"))?;
    let (hours, minutes) = hours.split_once(':').unwrap_or((hours, "00"));
    let hours = if minutes == "00" {
        hours.parse::<u8>().ok()
    } else {
        None
    };

    let reversed_sign = if sign == "+" { '-' } else { '+' };
    let fixed_offset = hours
        .map(|hours| format!("Etc/GMT{reversed_sign}{hours}"))
        .filter(|fixed_offset| find_time_zone(fixed_offset).is_ok());
    let advice = match fixed_offset {
        Some(fixed_offset) => format!(
            "use a city, for example Europe/Berlin, to include daylight saving time; the name of the fixed offset is `{fixed_offset}`, with the sign reversed"
        ),
        None => "offsets are not accepted; use a city, for example Asia/Kolkata".to_owned(),
    };

    let shown = name
        .chars()
        .take(80)
        .filter(|c| !c.is_control())
        .collect::<String>();
    Some(format!("unknown time zone `{shown}`: {advice}"))
}
