//! Creates, parses and verifies tokens.

use jiff::Timestamp;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use task_model::{
    Tenant, TenantName,
    access::{Scope, Token},
};

use crate::Secret;

/// Bytes of the public part.
const ID_BYTES: usize = 6;
/// Bytes of the secret part. With 256 random bits, a fast hash is enough.
const SECRET_BYTES: usize = 32;

/// Creates a token. Returns the record to store, and the complete token for its holder.
pub fn issue_token(
    tenant: TenantName,
    scopes: impl IntoIterator<Item = Scope>,
    expires: Option<Timestamp>,
    note: String,
) -> (Token, Secret) {
    let id = hex::encode(rand::random::<[u8; ID_BYTES]>());
    let secret = hex::encode(rand::random::<[u8; SECRET_BYTES]>());
    let value = Secret::from(format!("mrt_{id}_{secret}"));
    let scopes = scopes.into_iter().collect();

    (
        Token {
            id,
            hash: hash_secret(&secret),
            tenant,
            scopes,
            expires,
            created: Timestamp::now(),
            note,
            person: None,
        },
        value,
    )
}

/// Splits a token into its public and its secret part.
pub(super) fn parse_token(presented: &str) -> Option<(&str, &str)> {
    let (id, secret) = presented.strip_prefix("mrt_")?.split_once('_')?;
    let hexadecimal =
        |part: &str, bytes| part.len() == 2 * bytes && part.bytes().all(|b| b.is_ascii_hexdigit());
    (hexadecimal(id, ID_BYTES) && hexadecimal(secret, SECRET_BYTES)).then_some((id, secret))
}

/// Compares a secret with the stored hash in constant time.
pub(super) fn verify_secret(token: Option<&Token>, secret: &str) -> bool {
    // An unknown id must take as long as a known one.
    let expected = token.map_or("", |t| t.hash.as_str());
    hash_secret(secret)
        .as_bytes()
        .ct_eq(expected.as_bytes())
        .into()
}

fn hash_secret(secret: &str) -> String {
    hex::encode(Sha256::digest(secret.as_bytes()))
}

/// Format of tokens, and a command that creates one without a server.
pub const TOKEN_HINT: &str = "expected mrt_<12 hexadecimal digits>_<64>, made by: echo mrt_$(openssl rand -hex 6)_$(openssl rand -hex 32)";

/// Returns true if a text has the format of a token.
pub fn is_token(token: &Secret) -> bool {
    parse_token(token.expose()).is_some()
}

/// Returns the administrator's token from the configuration, if its format is valid.
pub(super) fn configured_token(admin: &Secret) -> Option<Token> {
    let (id, secret) = parse_token(admin.expose())?;
    let tenant = platform_tenant().name;
    let id = id.to_owned();
    let hash = hash_secret(secret);
    let note = "from the configuration".to_owned();
    Some(Token {
        id,
        hash,
        tenant,
        scopes: [Scope::Admin].into(),
        expires: None,
        created: Timestamp::UNIX_EPOCH,
        note,
        person: None,
    })
}

/// Returns the tenant of the configured administrator. It has no namespace, and therefore no tasks.
pub(super) fn platform_tenant() -> Tenant {
    Tenant {
        name: name_platform_tenant(),
        namespaces: vec![],
        every_namespace: false,
        allow: [].into(),
        ..Tenant::local()
    }
}

/// Returns the name of the configured administrator's tenant.
pub fn name_platform_tenant() -> TenantName {
    "platform".parse().expect("`platform` is a label")
}
