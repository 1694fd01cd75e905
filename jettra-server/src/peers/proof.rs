//! The HMACs with which two nodes prove knowledge of the cluster secret and derive their session keys.

use aws_lc_rs::hmac;
use subtle::ConstantTimeEq;

use super::{Key, ProveRequest, Secret};
use crate::sys::environment::Random;

/// Random bytes in hex. Each side contributes one to a session.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Nonce(String);

impl Nonce {
    /// A random nonce.
    pub fn random() -> Self {
        Nonce::random_in(&Random::system())
    }

    /// A nonce drawn from `random`.
    pub(crate) fn random_in(random: &Random) -> Self {
        Nonce(random.hex::<16>())
    }

    /// Accepts 16 to 64 hex digits.
    pub fn parse(text: &str) -> Option<Self> {
        let fits = (16..=64).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_hexdigit());
        fits.then(|| Nonce(text.to_owned()))
    }

    /// Wraps hex digits that this node has generated.
    pub(super) fn from_hex(text: String) -> Self {
        Nonce(text)
    }

    /// The hex digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The inputs, other than the secret, from which a session's proofs and keys are derived.
#[derive(Debug, Clone)]
pub struct Handshake<'a> {
    /// The caller's nonce.
    pub caller: &'a str,
    /// The called node's nonce.
    pub called: &'a str,
    /// The caller's Raft id.
    pub from: u64,
    /// The expected Raft id of the called node.
    pub to: u64,
    /// The cluster's id.
    pub cluster: &'a str,
    /// The URL that the caller dialled.
    pub url: &'a str,
}

impl<'a> Handshake<'a> {
    /// The handshake that `request` belongs to.
    pub fn of(request: &'a ProveRequest) -> Self {
        let ProveRequest { caller, called, cluster, from, to, url, .. } = request;
        Handshake { caller, called, from: *from, to: *to, cluster, url }
    }

    fn hmac(&self, secret: &Secret, purpose: &str, further: &[&[u8]]) -> [u8; 32] {
        let mut mac = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, secret.bytes()));
        let texts = [purpose, self.caller, self.called, self.cluster, self.url].map(str::as_bytes);
        for part in texts.iter().chain(further) {
            mac.update(&(part.len() as u64).to_be_bytes());
            mac.update(part);
        }
        mac.update(&self.from.to_be_bytes());
        mac.update(&self.to.to_be_bytes());
        let mut tag = [0; 32];
        tag.copy_from_slice(mac.sign().as_ref());
        tag
    }

    /// The caller's proof.
    pub fn caller_proof(&self, secret: &Secret) -> String {
        hex::encode(self.hmac(secret, "jettra caller", &[]))
    }

    /// The called node's proof. It also covers that node's identity, and the caller's removal if there is one.
    pub fn called_proof(&self, secret: &Secret, node: &str, removed: Option<u64>) -> String {
        let removed = removed.map_or_else(Vec::new, |index| index.to_be_bytes().to_vec());
        hex::encode(self.hmac(secret, "jettra called", &[node.as_bytes(), &removed]))
    }

    /// The session's key.
    pub fn key(&self, secret: &Secret) -> Key {
        Key::new(|purpose| self.hmac(secret, purpose, &[]))
    }
}

/// Compares two proofs in constant time.
pub fn same(a: &str, b: &str) -> bool {
    a.as_bytes().ct_eq(b.as_bytes()).into()
}
