//! The hashes that tell a retry from another request with the same key or session number.
//!
//! They are stored, and nodes of different releases compare them, so their bytes must never change.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use axum::http::HeaderMap;
use axum::http::header::{IF_MATCH, IF_NONE_MATCH};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};

use crate::state::RequestKey;

/// The parameters that may differ between the attempts of a request.
const ATTEMPT_PARAMETERS: [&str; 3] = ["timeout", "forward", "here"];
/// In a session, these may differ too. A client library may derive them from the responses to other requests.
const READ_PARAMETERS: [&str; 3] = ["consistency", "min_index", "max_lag"];

/// A cache buster. It has no effect, but the hashes of releases before 0.6.0 cover it.
const CACHE_BUSTER: &str = "_";

/// Room for the usual request line.
const HEAD_BYTES: usize = 128;

/// The parts of a request that identify it.
#[derive(Clone)]
pub(super) struct Fingerprint<'a> {
    pub method: &'a str,
    pub path: &'a str,
    /// Sorted by name.
    pub parameters: Vec<(&'a str, &'a str)>,
    pub headers: &'a HeaderMap,
    pub body: &'a [u8],
}

impl Fingerprint<'_> {
    /// The hashes by which a retry is recognized. A retry may be that of an earlier release's request.
    pub fn hashes(mut self, hash: fn(Self) -> String) -> String {
        if self.parameters.iter().all(|(name, _)| *name != CACHE_BUSTER) {
            return hash(self);
        }

        let first = hash(self.clone());
        self.parameters.retain(|(name, _)| *name != CACHE_BUSTER);
        format!("{first}{}{}", RequestKey::HASH_SEPARATOR, hash(self))
    }

    /// The hash for an `Idempotency-Key`.
    pub fn for_key(self) -> String {
        let mut hasher = Sha256::new();
        hasher.update(self.head());
        // The stored hashes of this route cover the whole body.
        hasher.update(if self.path == "/api/users" { Cow::Borrowed(self.body) } else { self.body_without_password() });
        hex::encode(&hasher.finalize()[..16])
    }

    /// The hash for a `Jettra-Session`. It is cheaper and shorter, because a client library numbers every write.
    pub fn for_session(mut self) -> String {
        self.parameters.retain(|(name, _)| !READ_PARAMETERS.contains(name));

        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.head());
        hasher.update(&self.body_without_password());
        hex::encode(&hasher.finalize().as_bytes()[..8])
    }

    /// The input of a hash before the body.
    fn head(&self) -> Vec<u8> {
        let mut head = Vec::with_capacity(HEAD_BYTES);
        for part in [self.method, self.path, &self.parameter_list()] {
            head.extend_from_slice(&(part.len() as u64).to_be_bytes());
            head.extend_from_slice(part.as_bytes());
        }
        for name in [IF_MATCH, IF_NONE_MATCH] {
            head.extend_from_slice(self.headers.get(&name).map_or(b"-".as_slice(), |value| value.as_bytes()));
            head.push(0);
        }
        head
    }

    /// The parameters as `Debug` formats a list of pairs.
    fn parameter_list(&self) -> String {
        debug_assert!(self.parameters.is_sorted());
        let mut list = String::with_capacity(HEAD_BYTES);

        list.push('[');
        for (name, value) in self.parameters.iter().filter(|(name, _)| !ATTEMPT_PARAMETERS.contains(name)) {
            list.push_str(if list.len() > 1 { ", (" } else { "(" });
            push_quoted(&mut list, name);
            list.push_str(", ");
            push_quoted(&mut list, value);
            list.push(')');
        }
        list.push(']');
        list
    }

    /// A fast hash of a password in the log would be much easier to guess from than the user's password hash.
    fn body_without_password(&self) -> Cow<'_, [u8]> {
        match self.path {
            "/api/users" | "/api/change-password" => {
                // The route rejects any other body.
                let mut fields: BTreeMap<String, &RawValue> = serde_json::from_slice(self.body).unwrap_or_default();
                fields.retain(|name, _| !matches!(name.as_str(), "password" | "oldPassword" | "newPassword"));
                serde_json::to_vec(&fields).unwrap_or_default().into()
            }
            "/api/command" => {
                let part = std::str::from_utf8(self.body).ok().and_then(before_password);
                Cow::Borrowed(part.map_or(self.body, str::as_bytes))
            }
            _ => Cow::Borrowed(self.body),
        }
    }
}

/// Appends text as `Debug` formats it. The formatter is slow, so it is used only if an escape may be needed.
fn push_quoted(out: &mut String, text: &str) {
    if text.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'"' && byte != b'\\') {
        out.push('"');
        out.push_str(text);
        out.push('"');
    } else {
        write!(out, "{text:?}").ok();
    }
}

/// The part of a statement's body that cannot contain a password, if it may set one.
fn before_password(body: &str) -> Option<&str> {
    let before = &body[..start_of_password(body)?];
    // The password may be a parameter.
    let start = before.rfind("\"command\"").filter(|start| before[..*start].contains("\"params\""));
    Some(&before[start.unwrap_or(0)..])
}

/// A position before the password, if the text may be a statement that sets one.
fn start_of_password(text: &str) -> Option<usize> {
    if let Some(call) = text.find("changeUserPassword") {
        return text[call..].find(',').map(|comma| call + comma);
    }
    if text.contains("createUser") || text.contains("updateUser") { text.find("pwd") } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(path: &str, body: &str) -> String {
        let headers = &HeaderMap::new();
        Fingerprint { method: "POST", path, parameters: vec![("db", "d")], headers, body: body.as_bytes() }
            .for_session()
    }

    #[test]
    fn the_stored_hash_of_a_numbered_request_does_not_change() {
        let input = b"\0\0\0\0\0\0\0\x04POST\0\0\0\0\0\0\0\x08/api/doc\0\0\0\0\0\0\0\x0d[(\"db\", \"d\")]-\0-\0{}";
        assert_eq!(hash("/api/doc", "{}"), blake3::hash(input).to_string()[..16]);
    }

    #[test]
    fn parameters_are_hashed_in_their_debug_form() {
        let headers = &HeaderMap::new();
        for character in (0..=0x301).filter_map(char::from_u32) {
            let value = format!("a{character}");
            for count in 0..3 {
                let parameters = vec![("id", value.as_str()); count];
                let expected = format!("{parameters:?}");
                assert_eq!(
                    Fingerprint { method: "", path: "", parameters, headers, body: b"" }.parameter_list(),
                    expected
                );
            }
        }
    }

    #[test]
    fn the_hash_of_a_request_covers_the_user_but_not_the_password() {
        for (path, body) in [
            ("/api/users", r#"{"password":"secret","username":"ada"}"#),
            ("/api/change-password", r#"{"username":"ada","oldPassword":"secret","newPassword":"secret 2"}"#),
            ("/api/command", r#"{"command":"db.createUser({user: 'ada', pwd: 'secret'})"}"#),
            ("/api/command", r#"{"params":["secret"],"command":"db.createUser({user: 'ada', pwd: ?})"}"#),
            ("/api/command", r#"{"command":"db.runCommand({updateUser: 'ada', pwd: 'secret'})"}"#),
            ("/api/command", r#"{"command":"db.changeUserPassword('ada', 'secret')"}"#),
        ] {
            assert_eq!(hash(path, body), hash(path, &body.replace("secret", "other")), "{body}");
            assert_ne!(hash(path, body), hash(path, &body.replace("ada", "bob")), "{body}");
            if path != "/api/users" {
                let other = body.replace("secret", "other");
                let headers = &HeaderMap::new();
                let [first, second] = [body, other.as_str()].map(|body| {
                    Fingerprint { method: "POST", path, parameters: Vec::new(), headers, body: body.as_bytes() }
                        .for_key()
                });
                assert_eq!(first, second, "{body}");
            }
        }
    }
}
