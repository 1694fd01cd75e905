//! The server's side of SCRAM-SHA-256 (RFC 5802, RFC 7677), without channel binding.

use std::num::NonZeroU32;

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use subtle::ConstantTimeEq;

use crate::error::{Error, Result};
use crate::state::ScramVerifier;
use crate::sys::environment::Random;

/// MongoDB's default.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(15_000).unwrap();
/// Some clients accept only MongoDB's length.
pub(super) const SALT_BYTES: usize = 28;
const MAX_MESSAGE_BYTES: usize = 2_048;

fn sign(key: &[u8], message: &[u8]) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message)
}

/// Derives a verifier. Takes some milliseconds. `None` if SASLprep forbids the password, so that no client could send it.
pub(super) fn derive(password: &str, salt: &[u8]) -> Option<ScramVerifier> {
    derive_with(password, salt, ITERATIONS)
}

fn derive_with(password: &str, salt: &[u8], iterations: NonZeroU32) -> Option<ScramVerifier> {
    let mut salted = [0; digest::SHA256_OUTPUT_LEN];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        iterations,
        salt,
        stringprep::saslprep(password).ok()?.as_bytes(),
        &mut salted,
    );
    Some(ScramVerifier {
        salt: BASE64.encode(salt),
        iterations: iterations.get(),
        stored_key: BASE64.encode(digest::digest(&digest::SHA256, sign(&salted, b"Client Key").as_ref())),
        server_key: BASE64.encode(sign(&salted, b"Server Key")),
    })
}

/// A verifier that no proof satisfies, so that the exchange does not reveal whether a user exists.
pub fn decoy(salt: &[u8]) -> ScramVerifier {
    ScramVerifier {
        salt: BASE64.encode(salt),
        iterations: ITERATIONS.get(),
        stored_key: String::new(),
        server_key: String::new(),
    }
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
    verifier: ScramVerifier,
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

    /// Answers with the salt of the user's verifier and a fresh nonce.
    pub fn challenge(self, verifier: ScramVerifier, random: &Random) -> Challenge {
        self.challenge_with(verifier, &BASE64.encode(random.bytes::<24>()))
    }

    fn challenge_with(self, verifier: ScramVerifier, server_nonce: &str) -> Challenge {
        let nonce = format!("{}{server_nonce}", self.nonce);
        let message = format!("r={nonce},s={},i={}", verifier.salt, verifier.iterations);
        Challenge { client: self, verifier, nonce, message }
    }
}

impl Challenge {
    pub fn user(&self) -> &str {
        &self.client.user
    }

    /// Checks the client's final message. Returns the server's if the proof is right.
    pub fn verify(&self, message: &[u8]) -> Option<String> {
        let (signed, proof) = text(message).ok()?.rsplit_once(",p=")?;
        let mut attributes = signed.split(',');
        let is_this_exchange = attributes.next()?.strip_prefix("c=")? == BASE64.encode(&self.client.header)
            && attributes.next()?.strip_prefix("r=")? == self.nonce;
        let transcript = format!("{},{},{signed}", self.client.bare, self.message);
        let stored_key = BASE64.decode(&self.verifier.stored_key).ok()?;
        let (proof, signature) = (BASE64.decode(proof).ok()?, sign(&stored_key, transcript.as_bytes()));
        let client_key: Vec<u8> = proof.iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        let is_right = bool::from(digest::digest(&digest::SHA256, &client_key).as_ref().ct_eq(&stored_key));
        let server_key = BASE64.decode(&self.verifier.server_key).ok()?;
        (is_this_exchange && is_right && proof.len() == digest::SHA256_OUTPUT_LEN)
            .then(|| format!("v={}", BASE64.encode(sign(&server_key, transcript.as_bytes()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of RFC 7677, section 3.
    #[test]
    fn only_the_right_proof_for_this_exchange_is_accepted() {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let challenge = |verifier, nonce| {
            ClientFirst::parse(b"n,,n=user,r=rOprNGfwEbeRWgbNEkqO").unwrap().challenge_with(verifier, nonce)
        };
        let verifier = |password| derive_with(password, &salt, NonZeroU32::new(4096).unwrap()).unwrap();
        let nonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let proof = format!("c=biws,r=rOprNGfwEbeRWgbNEkqO{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
        let reply = challenge(verifier("pencil"), nonce).verify(proof.as_bytes());
        assert_eq!(reply.as_deref(), Some("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="));
        assert_eq!(challenge(verifier("pencil"), "another").verify(proof.as_bytes()), None);
        assert_eq!(challenge(verifier("pen"), nonce).verify(proof.as_bytes()), None);
        assert_eq!(challenge(decoy(&salt), nonce).verify(proof.as_bytes()), None);
    }

    #[test]
    fn malformed_first_messages_are_rejected() {
        for message in ["", "n,,", "p=tls-unique,,n=a,r=b", "n,a=root,n=a,r=b", "n,,m=x,n=a,r=b", "n,,n=a,r=", "n,é"] {
            assert!(ClientFirst::parse(message.as_bytes()).is_err(), "{message}");
        }
        assert_eq!(ClientFirst::parse(b"y,,n=a=2Cb=3D2C,r=x").unwrap().user, "a,b=2C");
    }
}
