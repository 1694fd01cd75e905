//! The server's side of SCRAM-SHA-256 (RFC 5802, RFC 7677), without channel binding.

use std::num::NonZeroU32;

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use subtle::ConstantTimeEq;

use crate::error::{Error, Result};
use crate::state::{ScramKeys, ScramVerifiers};
use crate::sys::environment::Random;

/// MongoDB's default.
const ITERATIONS: u32 = 15_000;
/// Some clients accept only MongoDB's length.
pub(super) const SALT_BYTES: usize = 28;
const MAX_MESSAGE_BYTES: usize = 2_048;

fn sign(key: &[u8], message: &[u8]) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message)
}

/// Derives the keys of a password for the salt of `verifiers`. Takes some milliseconds. `None` if SASLprep forbids the
/// password, so that no client could send it.
pub(super) fn derive(password: &str, verifiers: &ScramVerifiers) -> Option<ScramKeys> {
    let mut salted = [0; digest::SHA256_OUTPUT_LEN];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        NonZeroU32::new(verifiers.iterations)?,
        &BASE64.decode(&verifiers.salt).ok()?,
        stringprep::saslprep(password).ok()?.as_bytes(),
        &mut salted,
    );
    Some(ScramKeys {
        stored_key: BASE64.encode(digest::digest(&digest::SHA256, sign(&salted, b"Client Key").as_ref())),
        server_key: BASE64.encode(sign(&salted, b"Server Key")),
    })
}

/// Verifiers that no proof satisfies. They also stand in for an unknown user, so that the exchange does not reveal that.
pub fn without_keys(salt: &[u8]) -> ScramVerifiers {
    ScramVerifiers::new(BASE64.encode(salt), ITERATIONS)
}

fn text(message: &[u8]) -> Result<&str> {
    std::str::from_utf8(message).ok().filter(|text| text.len() <= MAX_MESSAGE_BYTES).ok_or_else(malformed)
}

fn malformed() -> Error {
    Error::unauthorized("the SCRAM message is malformed, or asks for channel binding or another identity")
}

/// The client's first message.
pub struct ClientFirst {
    pub user: String,
    header: String,
    bare: String,
    nonce: String,
}

/// An exchange that waits for the client's proof.
pub struct Challenge {
    client: ClientFirst,
    nonce: String,
    /// The server's first message.
    pub message: String,
}

impl ClientFirst {
    /// # Errors
    /// `unauthorized` for a malformed message.
    pub fn parse(message: &[u8]) -> Result<ClientFirst> {
        let (header, bare) = text(message)?
            .split_at_checked(3)
            .filter(|(header, _)| matches!(*header, "n,," | "y,,"))
            .ok_or_else(malformed)?;
        let mut attributes = bare.split(',');
        let mut next = |prefix| {
            attributes
                .next()
                .and_then(|text| text.strip_prefix(prefix))
                .filter(|text| !text.is_empty())
                .ok_or_else(malformed)
        };
        let (user, nonce) = (next("n=")?.replace("=2C", ",").replace("=3D", "="), next("r=")?.to_owned());
        Ok(ClientFirst { user, header: header.to_owned(), bare: bare.to_owned(), nonce })
    }

    /// Answers with the salt of the user's verifiers and a fresh nonce.
    pub fn challenge(self, verifiers: &ScramVerifiers, random: &Random) -> Challenge {
        self.challenge_with(verifiers, &BASE64.encode(random.bytes::<24>()))
    }

    fn challenge_with(self, verifiers: &ScramVerifiers, server_nonce: &str) -> Challenge {
        let nonce = format!("{}{server_nonce}", self.nonce);
        let message = format!("r={nonce},s={},i={}", verifiers.salt, verifiers.iterations);
        Challenge { client: self, nonce, message }
    }
}

impl Challenge {
    pub fn user(&self) -> &str {
        &self.client.user
    }

    /// Checks the client's final message against `keys`. Returns the server's if the proof is right.
    pub fn verify(&self, message: &[u8], keys: &ScramKeys) -> Option<String> {
        let transcript = self.proven_transcript(message, &keys.stored_key)?;
        let server_key = BASE64.decode(&keys.server_key).ok()?;
        Some(format!("v={}", BASE64.encode(sign(&server_key, transcript.as_bytes()))))
    }

    /// Whether the client's final message proves the password that has `stored_key`.
    pub fn proves(&self, message: &[u8], stored_key: &str) -> bool {
        self.proven_transcript(message, stored_key).is_some()
    }

    fn proven_transcript(&self, message: &[u8], stored_key: &str) -> Option<String> {
        let (signed, proof) = text(message).ok()?.rsplit_once(",p=")?;
        let mut attributes = signed.split(',');
        let is_this_exchange = attributes.next()?.strip_prefix("c=")? == BASE64.encode(&self.client.header)
            && attributes.next()?.strip_prefix("r=")? == self.nonce;
        let transcript = format!("{},{},{signed}", self.client.bare, self.message);
        let stored_key = BASE64.decode(stored_key).ok()?;
        let (proof, signature) = (BASE64.decode(proof).ok()?, sign(&stored_key, transcript.as_bytes()));
        let client_key: Vec<u8> = proof.iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        let is_right = bool::from(digest::digest(&digest::SHA256, &client_key).as_ref().ct_eq(&stored_key));
        (is_this_exchange && is_right && proof.len() == digest::SHA256_OUTPUT_LEN).then_some(transcript)
    }
}

/// Keys that no proof satisfies, so that a missing password costs the same work as a wrong one.
pub fn decoy() -> ScramKeys {
    ScramKeys { stored_key: String::new(), server_key: String::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 7677, section 3.
    #[test]
    fn only_the_right_proof_for_this_exchange_is_accepted() {
        let verifiers = ScramVerifiers::new("W22ZaJ0SNY7soEsUEjb6gQ==".to_owned(), 4096);
        let challenge =
            |nonce| ClientFirst::parse(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO").unwrap().challenge_with(&verifiers, nonce);
        let keys = |password| derive(password, &verifiers).unwrap();
        let nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let proof = format!("c=biws,r=rOprNGfwEbeRWgbNEkqO{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        let reply = challenge(nonce).verify(proof.as_bytes(), &keys("pencil"));
        assert_eq!(reply.as_deref(), Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
        assert_eq!(challenge("another").verify(proof.as_bytes(), &keys("pencil")), None);
        assert_eq!(challenge(nonce).verify(proof.as_bytes(), &keys("pen")), None);
        assert_eq!(challenge(nonce).verify(proof.as_bytes(), &decoy()), None);
    }

    #[test]
    fn malformed_first_messages_are_rejected() {
        for message in ["", "n,,", "p=tls-unique,,n=a,r=b", "n,a=root,n=a,r=b", "n,,m=x,n=a,r=b", "n,,n=a,r=", "n,é"] {
            assert!(ClientFirst::parse(message.as_bytes()).is_err(), "{message}");
        }
        assert_eq!(ClientFirst::parse(b"y,,n=a=2Cb=3D2C,r=x").unwrap().user, "a,b=2C");
    }
}
