//! Authenticated encryption of a session's messages. To *seal* is to encrypt, and to *open* is to verify and decrypt.

use std::io;
use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use bytes::{Bytes, BytesMut};

/// The size of the authentication tag.
pub const SEAL: usize = 16;
/// The room that a growing message keeps for the end of its JSON and for the tag.
const TAIL_BYTES: usize = 256;

/// The encryption keys of one session. Each call has its own sequence number, so no nonce is reused under a key.
#[derive(Clone)]
pub struct Key(Arc<Keys>);

struct Keys {
    calls: LessSafeKey,
    answers: LessSafeKey,
    /// The key from which each stream's key is derived.
    streams: [u8; 32],
}

impl Key {
    /// Creates the keys by calling `derive` with the purpose of each.
    pub(super) fn new(derive: impl Fn(&str) -> [u8; 32]) -> Self {
        Key(Arc::new(Keys {
            calls: aes(&derive("jettra calls")),
            answers: aes(&derive("jettra answers")),
            streams: derive("jettra streams"),
        }))
    }

    /// Encrypts a request.
    pub fn seal_call(&self, path: &str, sequence: u64, body: &[u8]) -> Bytes {
        seal(&self.0.calls, sequence, path.as_bytes(), body)
    }

    /// Serializes and encrypts a request in one buffer, because it may contain large documents.
    pub(crate) fn seal_json_call(
        &self,
        path: &str,
        sequence: u64,
        body: &impl serde::Serialize,
    ) -> serde_json::Result<Bytes> {
        let mut message = Message::default();
        serde_json::to_writer(&mut message, body)?;
        Ok(seal_in_place(&self.0.calls, sequence, path.as_bytes(), message.0))
    }

    /// Decrypts a request; `None` unless it was encrypted for this path and sequence number.
    pub fn open_call(&self, path: &str, sequence: u64, sealed: Bytes) -> Option<Bytes> {
        open(&self.0.calls, sequence, path.as_bytes(), sealed)
    }

    /// Encrypts the response to call `sequence`.
    pub fn seal_answer(&self, status: u16, sequence: u64, body: &[u8]) -> Bytes {
        seal(&self.0.answers, sequence, &status.to_be_bytes(), body)
    }

    /// Decrypts a response; `None` unless it was encrypted for this status and sequence number.
    pub fn open_answer(&self, status: u16, sequence: u64, sealed: Bytes) -> Option<Bytes> {
        open(&self.0.answers, sequence, &status.to_be_bytes(), sealed)
    }

    /// The key for the chunks of call `sequence`. Only one side may encrypt with it.
    pub fn stream(&self, sequence: u64) -> StreamKey {
        self.stream_of(sequence, b"")
    }

    /// The key for the opposite direction of a two-way stream.
    pub fn answers(&self, sequence: u64) -> StreamKey {
        self.stream_of(sequence, b"answers")
    }

    fn stream_of(&self, sequence: u64, purpose: &[u8]) -> StreamKey {
        let mut hasher = blake3::Hasher::new_keyed(&self.0.streams);
        hasher.update(&sequence.to_be_bytes()).update(purpose);
        StreamKey(aes(hasher.finalize().as_bytes()))
    }
}

/// The key of one stream. Each chunk is encrypted with its position as the nonce, so chunks cannot be reordered.
pub struct StreamKey(LessSafeKey);

impl StreamKey {
    /// Encrypts the chunk at `position`.
    pub fn seal(&self, position: u64, chunk: &[u8]) -> Bytes {
        seal(&self.0, position, b"chunk", chunk)
    }

    /// Decrypts a chunk; `None` unless it was encrypted for `position`.
    pub fn open(&self, position: u64, sealed: Bytes) -> Option<Bytes> {
        open(&self.0, position, b"chunk", sealed)
    }

    /// Encrypts `message[start..]` in place as the chunk at `position`.
    pub fn seal_behind(&self, start: usize, position: u64, message: &mut Vec<u8>) {
        // AES-GCM fails only above 64 GiB, far beyond the size limit of a message.
        #[allow(clippy::expect_used)]
        let tag = self.0.seal_in_place_separate_tag(nonce(position), Aad::from(b"chunk"), &mut message[start..]);
        #[allow(clippy::expect_used)]
        message.extend_from_slice(tag.expect("a message of less than 64 GiB").as_ref());
    }

    /// Like [`StreamKey::open`], in place.
    pub fn open_in(&self, position: u64, mut sealed: BytesMut) -> Option<Bytes> {
        let length = self.0.open_in_place(nonce(position), Aad::from(b"chunk"), &mut sealed).ok()?.len();
        sealed.truncate(length);
        Some(sealed.freeze())
    }
}

/// A buffer that need not be copied for the few bytes that follow a large value.
#[derive(Default)]
struct Message(Vec<u8>);

impl io::Write for Message {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.spare_capacity_mut().len() < bytes.len() {
            self.0.reserve(bytes.len() + TAIL_BYTES);
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn aes(key: &[u8; 32]) -> LessSafeKey {
    // This fails only for a wrong key length, which the parameter's type rules out.
    #[allow(clippy::expect_used)]
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("AES-256 takes a key of 32 bytes"))
}

fn nonce(number: u64) -> Nonce {
    let mut bytes = [0; NONCE_LEN];
    bytes[NONCE_LEN - 8..].copy_from_slice(&number.to_be_bytes());
    Nonce::assume_unique_for_key(bytes)
}

fn seal(key: &LessSafeKey, number: u64, about: &[u8], body: &[u8]) -> Bytes {
    let mut copy = Vec::with_capacity(body.len() + SEAL);
    copy.extend_from_slice(body);
    seal_in_place(key, number, about, copy)
}

fn seal_in_place(key: &LessSafeKey, number: u64, about: &[u8], mut body: Vec<u8>) -> Bytes {
    // AES-GCM fails only above 64 GiB, far beyond the size limit of a body.
    #[allow(clippy::expect_used)]
    key.seal_in_place_append_tag(nonce(number), Aad::from(about), &mut body).expect("a body of less than 64 GiB");
    body.into()
}

fn open(key: &LessSafeKey, number: u64, about: &[u8], sealed: Bytes) -> Option<Bytes> {
    // Avoids a copy if the buffer is not shared.
    let mut bytes = sealed.try_into_mut().unwrap_or_else(|shared| BytesMut::from(&shared[..]));
    let length = key.open_in_place(nonce(number), Aad::from(about), &mut bytes).ok()?.len();
    bytes.truncate(length);
    Some(bytes.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_call_is_serialized_and_encrypted_in_one_buffer() {
        let key = Key::new(|purpose| *blake3::hash(purpose.as_bytes()).as_bytes());
        let body = serde_json::json!({ "body": { "work": "x".repeat(1 << 20) }, "to": 2 });
        let json = body.to_string();

        let mut sealed = Bytes::new();
        let allocated = allocation_counter::measure(|| sealed = key.seal_json_call("/a", 7, &body).unwrap());
        assert!(allocated.bytes_total < json.len() as u64 + 4_096, "{allocated:?}");
        assert!(key.open_call("/a", 7, sealed).unwrap() == json);
    }

    #[test]
    fn only_the_same_call_at_the_same_number_opens() {
        let key = Key::new(|purpose| *blake3::hash(purpose.as_bytes()).as_bytes());
        let sealed = key.seal_call("/a", 7, b"a secret");
        assert!(!sealed.windows(6).any(|part| part == b"secret"));
        assert_eq!(key.open_call("/a", 7, sealed.clone()).unwrap(), "a secret");
        for (path, sequence) in [("/b", 7), ("/a", 8)] {
            assert_eq!(key.open_call(path, sequence, sealed.clone()), None);
        }
        assert_eq!(key.open_answer(200, 7, sealed.clone()), None);
        let mut changed = sealed.to_vec();
        changed[0] ^= 1;
        assert_eq!(key.open_call("/a", 7, changed.into()), None);
        assert_eq!(key.open_call("/a", 7, Bytes::new()), None);
        let answer = key.seal_answer(409, 7, b"no");
        assert_eq!(key.open_answer(409, 7, answer.clone()).unwrap(), "no");
        assert_eq!(key.open_answer(200, 7, answer), None);
        let chunk = key.stream(7).seal(0, b"records");
        assert_eq!(key.stream(7).open(0, chunk.clone()).unwrap(), "records");
        assert_eq!(key.stream(7).open(1, chunk.clone()), None);
        assert_eq!(key.stream(8).open(0, chunk), None);
    }
}
