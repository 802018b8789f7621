//! Names: checks, and suffixes of generated names.

use std::hash::Hasher;

use fnv::FnvHasher;

/// Derives five letters and digits from `text`, as the API server appends them to a generated name.
pub(crate) fn derive_suffix(text: &str) -> String {
    encode_hash(hash_text(text), 5)
}

/// Returns `prefix` with a suffix that `seed` determines. Cuts a long prefix as the API server does, so that the name
/// has at most 63 characters.
pub(crate) fn generate_name(prefix: &str, seed: &str) -> String {
    const MAX_PREFIX_BYTES: usize = 58;
    format!(
        "{}{}",
        &prefix[..prefix.floor_char_boundary(MAX_PREFIX_BYTES)],
        derive_suffix(seed)
    )
}

/// Derives up to ten letters and digits from `text`, as in a Deployment's pod template hash.
pub(crate) fn template_hash(text: &str) -> String {
    encode_hash(hash_text(text), 10)
}

/// Hashes a text with FNV-1a, 64 bits.
pub(crate) fn hash_text(text: &str) -> u64 {
    let mut hasher = FnvHasher::default();
    hasher.write(text.as_bytes());
    hasher.finish()
}

/// Alphabet of `k8s.io/apimachinery/pkg/util/rand`: no vowels, so that no words appear.
fn encode_hash(mut number: u64, length: usize) -> String {
    const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    let base = LETTERS.len() as u64;
    let mut encoded = String::with_capacity(length);
    for _ in 0..length {
        let letter = usize::try_from(number % base).expect("below 27");
        number /= base;
        encoded.push(char::from(LETTERS[letter]));
    }
    encoded
}

/// Returns true for an RFC 1123 label, the format of names of Namespaces and containers.
pub(crate) fn is_label(name: &str) -> bool {
    name.len() <= 63 && is_domain_part(name)
}

/// Returns true for an RFC 1035 label, the format of names of Services: it begins with a letter.
pub(crate) fn is_service_name(name: &str) -> bool {
    is_label(name) && name.starts_with(|c: char| c.is_ascii_lowercase())
}

/// Returns true for an RFC 1123 subdomain, the format of most objects' names. The API server does not limit the length
/// of its parts.
pub(crate) fn is_subdomain(name: &str) -> bool {
    name.len() <= 253 && name.split('.').all(is_domain_part)
}

/// Returns true for lower case letters, digits and inner hyphens.
fn is_domain_part(part: &str) -> bool {
    !part.is_empty()
        && part
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        && !part.starts_with('-')
        && !part.ends_with('-')
}

/// Returns true for a path segment, which any name must be.
pub(crate) fn is_path_segment(name: &str) -> bool {
    !name.is_empty() && name != "." && name != ".." && !name.contains(['/', '%'])
}
