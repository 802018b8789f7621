//! Finds the generated parts of a text by comparing two renderings, and the same parts in the live text. Pure.

use std::ops::Range;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bstr::ByteSlice as _;
use jiff::Timestamp;

use crate::rendering::objects::{is_time, list_encoded_words, list_forms};

/// Fewer equal digits between two differences may be chance.
const MIN_GAP: usize = 8;
/// Number of bytes at either end of a random word that may be equal by chance.
const MAX_CHANCE: usize = 3;
/// A shorter part counts as copied only into a text that has nothing else.
const MIN_COPIED_LENGTH: usize = 4;
/// Random letters hardly ever form this many hexadecimal digits in a row.
const MIN_HASH_LENGTH: usize = 16;
const BCRYPT_MARK: &str = "$2a$";
const PEM_BEGIN: &str = "-----BEGIN ";
const PEM_END: &str = "-----END ";
const PEM_DASHES: &str = "-----";

/// Returns the ranges in which two versions of a text differ, in each of them. Times and another order do not count.
pub(super) fn find_parts(one: &[u8], other: &[u8], now: Timestamp) -> Vec<[Range<usize>; 2]> {
    let [units, other_units] = [one, other].map(split_units);
    let is_binary = !one.is_utf8() || !other.is_utf8();
    if is_binary && one != other {
        return vec![[0..one.len(), 0..other.len()]];
    }
    let pairs: Vec<_> = if units.len() == other_units.len() {
        units.into_iter().zip(other_units).collect()
    } else {
        vec![(0..one.len(), 0..other.len())]
    };

    let mut parts = vec![];
    for (unit, other_unit) in pairs {
        let (text, again) = (&one[unit.clone()], &other[other_unit.clone()]);
        if text == again {
            continue;
        }

        let has_moved = other.lines_with_terminator().any(|line| line == text);
        if has_moved || sort_bytes(text) == sort_bytes(again) || is_time(text, again, now) {
            continue;
        }
        for [own, other] in compare_units(text, again) {
            parts.push([
                unit.start + own.start..unit.start + own.end,
                other_unit.start + other.start..other_unit.start + other.end,
            ]);
        }
    }
    parts
}

/// Returns the bytes in an order that does not depend on that of a map's keys.
pub(super) fn sort_bytes(text: &[u8]) -> Vec<u8> {
    let mut bytes = text.trim_ascii().to_vec();
    // Two short random words can have the same letters.
    if !bytes.iter().all(u8::is_ascii_alphanumeric) {
        bytes.sort_unstable();
    }
    bytes
}

/// Splits a text into lines and PEM blocks.
fn split_units(text: &[u8]) -> Vec<Range<usize>> {
    let mut units = vec![];
    let mut start = 0;
    while let Some(line) = text[start..].lines_with_terminator().next() {
        let length = match line.find(PEM_BEGIN) {
            Some(0) => measure_block(&text[start..]).unwrap_or(line.len()),
            Some(begin) => begin,
            None => line.len(),
        };
        units.push(start..start + length);
        start += length;
    }
    units
}

/// Returns the length of the PEM block with which a text begins.
pub(super) fn measure_block(text: &[u8]) -> Option<usize> {
    text.strip_prefix(PEM_BEGIN.as_bytes())?;
    let label = text.find(PEM_END)? + PEM_END.len();
    Some(label + text[label..].find(PEM_DASHES)? + PEM_DASHES.len())
}

fn compare_units(one: &[u8], other: &[u8]) -> Vec<[Range<usize>; 2]> {
    if measure_block(one).is_some() {
        return vec![[0..one.len(), 0..other.len()]];
    }

    if one.len() != other.len() {
        let is_equal = |(own, other): &(&u8, &u8)| own == other;
        let start = one.iter().zip(other).take_while(is_equal).count();
        let rests = one[start..].iter().rev().zip(other[start..].iter().rev());
        let own = widen(one, start..one.len() - rests.take_while(is_equal).count());
        let other_end = other.len() - (one.len() - own.end);
        return vec![[own.clone(), own.start..other_end]];
    }

    let mut runs: Vec<Range<usize>> = vec![];
    for index in (0..one.len()).filter(|index| one[*index] != other[*index]) {
        match runs.last_mut() {
            Some(last) if !is_constant(&one[last.end..index]) => last.end = index + 1,
            _ => runs.push(index..index + 1),
        }
    }
    let mut widened: Vec<_> = runs.into_iter().map(|run| widen(one, run)).collect();
    widened.dedup_by(|next, last| {
        let overlaps = next.start < last.end;
        if overlaps {
            last.end = last.end.max(next.end);
        }
        overlaps
    });
    widened.into_iter().map(|run| [run.clone(), run]).collect()
}

/// Returns true if the equal bytes between two differences are neither chance nor the constant digits of a UUID.
fn is_constant(gap: &[u8]) -> bool {
    let symbols = gap.iter().filter(|byte| !byte.is_ascii_alphanumeric());
    let is_number = gap
        .iter()
        .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'));

    gap.len() >= MIN_GAP || symbols.count() > 1 || (gap.len() > MAX_CHANCE && !is_number)
}

/// Replaces a value in a text, in any of its forms; `None` if the text does not have it.
pub(super) fn replace_value(text: &[u8], old: &[u8], new: &[u8]) -> Option<Vec<u8>> {
    let forms = || list_forms(old).into_iter().zip(list_forms(new));
    if let Some((_, new)) = forms().find(|(old, _)| old == text) {
        return Some(new);
    }
    if old.len() < MIN_COPIED_LENGTH {
        return None;
    }

    let mut replaced = None;
    for (word, decoded) in list_encoded_words(text).into_iter().rev() {
        if decoded.contains_str(old) {
            let encoded = STANDARD.encode(decoded.replace(old, new));
            replaced
                .get_or_insert_with(|| text.to_vec())
                .splice(word, encoded.bytes());
        }
    }
    for (old, new) in forms() {
        let current = replaced.as_deref().unwrap_or(text);
        if current.contains_str(&old) {
            replaced = Some(current.replace(old, new));
        }
    }
    replaced
}

/// Adds the bytes at both ends that are equal only by chance.
fn widen(line: &[u8], run: Range<usize>) -> Range<usize> {
    let mut words = list_encoded_words(line).into_iter().map(|(word, _)| word);
    if let Some(word) = words.find(|word| word.start <= run.start && run.end <= word.end) {
        return word;
    }

    let length = line.strip_suffix(b"\n").unwrap_or(line).len().max(run.end);
    if line[..length].iter().all(u8::is_ascii_digit) {
        return 0..length;
    }

    let has_symbols = !line[run.clone()].iter().all(u8::is_ascii_alphanumeric);
    let is_padded = line[run.end..length].iter().all(|byte| *byte == b'=');
    if (has_symbols || is_padded) && run.start + (length - run.end) <= MAX_CHANCE {
        return 0..length;
    }

    let count_letters = |bytes: &mut dyn Iterator<Item = &u8>| {
        let count = bytes
            .take_while(|byte| byte.is_ascii_alphanumeric())
            .count();
        if count <= MAX_CHANCE { count } else { 0 }
    };
    run.start - count_letters(&mut line[..run.start].iter().rev())
        ..run.end + count_letters(&mut line[run.end..].iter())
}

/// Finds the parts of a text in its live version. If the constant text has changed, each part needs a unique word
/// before it. Otherwise it could get the value of another item of a list.
pub(super) fn locate_parts<'a>(
    text: &[u8],
    parts: &[Range<usize>],
    live: &'a [u8],
) -> Option<Vec<&'a [u8]>> {
    if matches!(parts, [only] if only.len() == text.len()) {
        return Some(vec![live]);
    }

    locate_in_equal_text(text, parts, live).or_else(|| {
        let mut end = 0;
        parts
            .iter()
            .map(|part| {
                let before = &text[std::mem::replace(&mut end, part.end)..part.start];
                let start = if part.start == 0 {
                    0
                } else {
                    find_context(text, before, live)?
                };
                take_part(text, part, &live[start..])
            })
            .collect()
    })
}

fn locate_in_equal_text<'a>(
    text: &[u8],
    parts: &[Range<usize>],
    live: &'a [u8],
) -> Option<Vec<&'a [u8]>> {
    let mut found = vec![];
    let (mut end, mut rest) = (0, live);
    for part in parts {
        rest = rest.strip_prefix(&text[end..part.start])?;
        let value = take_part(text, part, rest)?;
        found.push(value);
        (end, rest) = (part.end, &rest[value.len()..]);
    }
    (rest == &text[end..]).then_some(found)
}

/// Returns the beginning of `live` up to the byte that follows the part in `text`.
fn take_part<'a>(text: &[u8], part: &Range<usize>, live: &'a [u8]) -> Option<&'a [u8]> {
    let length = match text.get(part.end) {
        _ if measure_block(&text[part.start..]).is_some() => measure_block(live)?,
        Some(next) if live.get(part.len()) == Some(next) => part.len(),
        Some(b'\n') | None => live.find_byte(b'\n').unwrap_or(live.len()),
        Some(next) => live.find_byte(*next)?,
    };
    Some(&live[..length])
}

/// Returns the position in `live` after the last word of `before`, if that occurs only once in both texts.
fn find_context(text: &[u8], before: &[u8], live: &[u8]) -> Option<usize> {
    let is_letter = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-.".contains(byte);
    let last = before.iter().rposition(u8::is_ascii_alphanumeric)?;
    let start = before[..last]
        .iter()
        .rposition(|byte| !is_letter(byte))
        .map_or(0, |index| index + 1);
    let context = &before[start..];

    let find_only = |text: &[u8]| {
        let mut words = text
            .find_iter(context)
            .filter(|at| !text[..*at].last().is_some_and(is_letter));
        let first = words.next()?;
        words.next().is_none().then_some(first)
    };
    find_only(text)?;
    Some(find_only(live)? + context.len())
}

/// Returns true if a part looks like the result of `bcrypt` or `sha256sum`, also in base64. `before` is the constant
/// text before it.
pub(super) fn is_hash(before: &[u8], part: &[u8]) -> bool {
    let has_hash = |text: &[u8]| {
        let mut runs = text.split(|byte| !matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        text.contains_str(BCRYPT_MARK) || runs.any(|run| run.len() >= MIN_HASH_LENGTH)
    };
    let line = before.rsplit_str("\n").next().unwrap_or_default();

    line.contains_str(BCRYPT_MARK)
        || has_hash(part)
        || STANDARD
            .decode(part)
            .is_ok_and(|decoded| has_hash(&decoded))
}
