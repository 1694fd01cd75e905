//! The client side of SCRAM-SHA-256 (RFC 5802 and RFC 7677), for ASCII names and passwords.

use std::io;

use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bson::spec::BinarySubtype;
use bson::{Binary, doc};

use super::{Connection, Reply};

impl Connection {
    /// Logs in and returns the last reply of the conversation. Panics if the node accepts the password but cannot
    /// prove that it has the verifier.
    pub async fn login(&mut self, user: &str, password: &str) -> io::Result<Reply> {
        self.login_after(user, password, async {}).await
    }

    /// Like [`Self::login`], but sends the proof only after `meanwhile`.
    pub async fn login_after(&mut self, user: &str, password: &str, meanwhile: impl Future) -> io::Result<Reply> {
        let nonce = uuid::Uuid::new_v4().simple().to_string();
        let client_first = format!("n={user},r={nonce}");
        let start = doc! {
            "saslStart": 1,
            "mechanism": "SCRAM-SHA-256",
            "payload": binary(format!("n,,{client_first}")),
            "options": { "skipEmptyExchange": true },
        };
        let challenge = self.try_run("admin", start).await?;
        if !challenge.is_ok() {
            return Ok(challenge);
        }
        meanwhile.await;

        let server_first = payload(&challenge);
        let combined_nonce = attribute(&server_first, "r=");
        assert!(combined_nonce.starts_with(&nonce) && combined_nonce.len() > nonce.len(), "{server_first}");

        let without_proof = format!("c=biws,r={combined_nonce}");
        let transcript = format!("{client_first},{server_first},{without_proof}");
        let salted = salted_password(password, &server_first);
        let client_final = format!("{without_proof},p={}", BASE64.encode(client_proof(&salted, &transcript)));
        let conversation = challenge.body.get("conversationId").unwrap().clone();
        let proof = doc! { "saslContinue": 1, "conversationId": conversation, "payload": binary(client_final) };
        let outcome = self.try_run("admin", proof).await?;
        if outcome.is_ok() {
            let signature = sign(&sign(&salted, "Server Key"), &transcript);
            assert_eq!(attribute(&payload(&outcome), "v="), BASE64.encode(signature), "the server's signature");
            assert!(outcome.body.get_bool("done").unwrap(), "{outcome}");
        }
        Ok(outcome)
    }
}

fn salted_password(password: &str, server_first: &str) -> [u8; 32] {
    let salt = BASE64.decode(attribute(server_first, "s=")).unwrap();
    let iterations = attribute(server_first, "i=").parse().unwrap();
    let mut salted = [0; 32];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, &salt, password.as_bytes(), &mut salted);
    salted
}

fn client_proof(salted_password: &[u8], transcript: &str) -> Vec<u8> {
    let client_key = sign(salted_password, "Client Key");
    let signature = sign(digest::digest(&digest::SHA256, &client_key).as_ref(), transcript);
    client_key.iter().zip(signature).map(|(key, signature)| key ^ signature).collect()
}

fn sign(key: &[u8], text: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}

fn attribute<'a>(message: &'a str, prefix: &str) -> &'a str {
    message.split(',').find_map(|part| part.strip_prefix(prefix)).unwrap_or_else(|| panic!("no {prefix} in {message}"))
}

fn binary(text: String) -> Binary {
    Binary { subtype: BinarySubtype::Generic, bytes: text.into_bytes() }
}

fn payload(reply: &Reply) -> String {
    String::from_utf8(reply.body.get_binary_generic("payload").unwrap().clone()).unwrap()
}
