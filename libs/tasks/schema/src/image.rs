//! Finds mistakes in the names of container images. Kubernetes reports them only after it has created the pod.

/// Describes why no registry can have an image with this name, in words that follow the name. Returns `None` for a
/// valid name.
pub fn find_image_fault(image: &str) -> Option<&'static str> {
    // An IPv6 address, as in `[::1]:5000/app`, is the only place for brackets.
    if let Some((_, path)) = image
        .strip_prefix('[')
        .and_then(|rest| rest.split_once(']')?.1.split_once('/'))
    {
        return find_image_fault(&format!("registry.example/{path}"));
    }

    if image.contains(char::is_whitespace) {
        Some("contains a space")
    } else if image.contains("://") {
        Some("is a URL, not the name of an image")
    } else if !image
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "._-/:@".contains(c))
    {
        Some("contains a character that image names cannot have")
    } else if repository_path(image).contains(|c: char| c.is_ascii_uppercase()) {
        Some("has upper-case letters before its tag")
    } else if !repository_path(image).split('/').all(is_path_component) {
        Some("has a part that is empty, or that does not begin and end with a letter or digit")
    } else if !find_tag(image).is_none_or(is_tag) {
        Some("has an empty or invalid tag")
    } else if !image
        .split_once('@')
        .is_none_or(|(_, digest)| is_digest(digest))
    {
        Some("has an invalid digest")
    } else {
        None
    }
}

/// Returns true for letters and digits that are separated by `.`, `_`, `__` or dashes.
fn is_path_component(component: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric();
    component.starts_with(is_plain)
        && component.ends_with(is_plain)
        && component
            .split(is_plain)
            .all(|text| matches!(text, "." | "_" | "__") || text.bytes().all(|byte| byte == b'-'))
}

fn find_tag(image: &str) -> Option<&str> {
    let name = image.split('@').next().unwrap_or_default();
    name.rsplit('/').next()?.split_once(':').map(|(_, tag)| tag)
}

fn is_tag(tag: &str) -> bool {
    (1..=128).contains(&tag.len()) && !tag.starts_with(['.', '-']) && !tag.contains(':')
}

fn is_digest(digest: &str) -> bool {
    let (algorithm, hash) = digest.split_once(':').unwrap_or_default();
    let is_hex = hash
        .bytes()
        .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    is_hex
        && matches!(
            (algorithm, hash.len()),
            ("sha256", 64) | ("sha384", 96) | ("sha512", 128)
        )
}

/// Returns the part of an image name between the registry and the tag or digest.
fn repository_path(image: &str) -> &str {
    let name = image.split('@').next().unwrap_or_default();
    let (host, path) = name.split_once('/').unwrap_or(("", name));
    let path = if host.contains(['.', ':']) || host.is_empty() {
        path
    } else {
        name
    };
    let last = path.rfind('/').map_or(0, |slash| slash + 1);
    path[last..]
        .find(':')
        .map_or(path, |tag| &path[..last + tag])
}
