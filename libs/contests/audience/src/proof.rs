//! Identities of devices, and codes. Both carry a signature, so no store is needed to check them.

use std::sync::LazyLock;

use contests::{
    definition::VoterProof,
    jury::{CODE_PREFIX, DEVICE_PREFIX},
};
use data_encoding::{Encoding, Specification};
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

#[cfg(test)]
mod tests;

/// Highest number of a code. It fits into the 20 bits that the signature leaves.
pub const MAX_CODES: u32 = 1_000_000;
/// Bits of a code that only the key can compute.
const SIGNATURE_BITS: u32 = 60;
/// Bytes of a code: 16 characters.
const CODE_BYTES: usize = 10;
/// Bytes of the random part of a device's identity, and of its signature.
const DEVICE_BYTES: usize = 12;

/// Crockford's alphabet, which reads `I` and `L` as `1`, and `O` as `0`.
static CODE_ALPHABET: LazyLock<Encoding> = LazyLock::new(|| {
    let mut alphabet = Specification::new();
    alphabet
        .symbols
        .push_str("0123456789ABCDEFGHJKMNPQRSTVWXYZ");
    alphabet.translate.from.push_str("ILO");
    alphabet.translate.to.push_str("110");
    alphabet.encoding().expect("32 different symbols")
});

/// A voter whose proof is valid. It cannot be traced back to the proof without the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Identity([u8; 16]);

impl Identity {
    /// Returns the identity of a voter whom a caller with a token names.
    pub fn of_name(name: &str) -> Self {
        Self::from_hash(&Sha256::digest(format!("name\0{name}")).into())
    }

    /// Returns a digest for one purpose, from which the identity cannot be computed.
    pub(crate) fn derive(self, purpose: &str) -> String {
        hex::encode(
            &Sha256::new_with_prefix(self.0)
                .chain_update([0])
                .chain_update(purpose)
                .finalize()[..16],
        )
    }

    fn from_hash(hash: &[u8; 32]) -> Self {
        Self(*hash.last_chunk().expect("a hash has 32 bytes"))
    }
}

/// Returns the voter's name in the ballot log. With `voters.per`, each choice has a name of its own.
pub fn name_voter(identity: Identity, choice: Option<&str>) -> String {
    let Some(choice) = choice else {
        return hex::encode(identity.0);
    };

    let hash = Sha256::new_with_prefix(identity.0)
        .chain_update(choice)
        .finalize();
    hex::encode(Identity::from_hash(&hash.into()).0)
}

/// Secret with which a browser reads its own ballots in a contest with corrections. It cannot cast any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SheetKey {
    /// Number of the voter's code; 0 for a device.
    pub(crate) number: u32,
    /// The voter.
    pub identity: Identity,
}

impl SheetKey {
    /// Returns the voter's name in the ballot log. Only in a jury does it contain the number of the code.
    pub fn name_voter(self, is_jury: bool) -> String {
        let pseudonym = self.identity.derive("voter");
        match (is_jury, self.number) {
            (false, _) => pseudonym,
            (true, 0) => format!("{DEVICE_PREFIX}{}", &pseudonym[..16]),
            (true, number) => format!("{CODE_PREFIX}{number}-{}", &pseudonym[..16]),
        }
    }

    /// Returns the value of the cookie.
    pub fn to_cookie(self) -> String {
        format!("{}.{}", self.number, hex::encode(self.identity.0))
    }

    /// Parses the value of the cookie.
    pub fn parse(text: &str) -> Option<Self> {
        let (number, digits) = text.split_once('.')?;
        let mut identity = [0; 16];
        hex::decode_to_slice(digits, &mut identity).ok()?;
        Some(Self {
            number: number.parse().ok()?,
            identity: Identity(identity),
        })
    }
}

/// Signs and checks the proofs of one contest.
#[derive(Clone)]
pub struct Signer(Hmac<Sha256>);

impl Signer {
    /// Creates the signer of a contest. `key` is the setting `draw_key`.
    pub fn new(key: &[u8], contest: &str) -> Self {
        let mut mac = Hmac::new_from_slice(key).expect("HMAC takes keys of any length");
        // Draws hash texts that begin with the name of a contest, which is never empty.
        mac.update(format!("\0audience\0{contest}\0").as_bytes());
        Self(mac)
    }

    fn sign(&self, purpose: &[u8], subject: &[u8]) -> [u8; 32] {
        self.0
            .clone()
            .chain_update(purpose)
            .chain_update(subject)
            .finalize()
            .into_bytes()
            .into()
    }

    /// Returns a new identity for the cookie of a browser.
    pub fn create_device(&self) -> String {
        let random: [u8; DEVICE_BYTES] = rand::random();
        hex::encode([&random, &self.sign(b"device", &random)[..DEVICE_BYTES]].concat())
    }

    /// Checks a text from [`Signer::create_device`].
    pub fn verify_device(&self, text: &str) -> Option<Identity> {
        let mut bytes = [0; 2 * DEVICE_BYTES];
        hex::decode_to_slice(text, &mut bytes).ok()?;
        let (random, signature) = bytes.split_at(DEVICE_BYTES);
        let hash = self.sign(b"device", random);
        bool::from(hash[..DEVICE_BYTES].ct_eq(signature)).then(|| Identity::from_hash(&hash))
    }

    fn sign_code(&self, number: u32) -> ([u8; CODE_BYTES], Identity) {
        let hash = self.sign(b"code", &number.to_be_bytes());
        let signature = u64::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"))
            >> (64 - SIGNATURE_BITS);
        let code = (u128::from(number) << SIGNATURE_BITS | u128::from(signature)).to_be_bytes();
        (
            *code.last_chunk().expect("a number has 16 bytes"),
            Identity::from_hash(&hash),
        )
    }

    /// Returns the code with a number from 1 to [`MAX_CODES`], in groups of four characters.
    pub fn create_code(&self, number: u32) -> String {
        let text = CODE_ALPHABET.encode(&self.sign_code(number).0);
        [&text[..4], &text[4..8], &text[8..12], &text[12..]].join("-")
    }

    /// Checks a code as people type it: in any letter case, with any spaces and dashes.
    pub fn verify_code(&self, text: &str) -> Option<Identity> {
        self.read_code(text).map(|key| key.identity)
    }

    /// Checks the proof that a contest expects.
    pub fn verify(&self, proof: VoterProof, text: &str) -> Option<SheetKey> {
        match proof {
            VoterProof::Code => self.read_code(text),
            VoterProof::Device => self.verify_device(text).map(|identity| SheetKey {
                number: 0,
                identity,
            }),
            VoterProof::Anyone => None,
        }
    }

    fn read_code(&self, text: &str) -> Option<SheetKey> {
        let symbols: String = text
            .chars()
            .filter(|c| c.is_alphanumeric())
            .map(|c| c.to_ascii_uppercase())
            .collect();
        let code: [u8; CODE_BYTES] = CODE_ALPHABET
            .decode(symbols.as_bytes())
            .ok()?
            .try_into()
            .ok()?;
        let number = u32::from_be_bytes([0, code[0], code[1], code[2]]) >> 4;
        let (expected, identity) = self.sign_code(number);
        bool::from(expected.ct_eq(&code)).then_some(SheetKey { number, identity })
    }
}
