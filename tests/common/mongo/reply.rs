//! Replies, their errors and their cursors.

use std::fmt;

use bson::{Bson, Document};

use super::message::{CHECKSUM_PRESENT, HEADER_BYTES, OP_MSG, OP_REPLY};

/// MongoDB's error codes.
pub mod code {
    pub const BAD_VALUE: i64 = 2;
    pub const FAILED_TO_PARSE: i64 = 9;
    pub const UNAUTHORIZED: i64 = 13;
    pub const AUTHENTICATION_FAILED: i64 = 18;
    pub const CURSOR_NOT_FOUND: i64 = 43;
    pub const WRITE_CONFLICT: i64 = 112;
    pub const INVALID_INDEX_OPTION: i64 = 197;
    pub const TRANSACTION_TOO_OLD: i64 = 225;
    pub const NO_SUCH_TRANSACTION: i64 = 251;
    pub const TEMPORARILY_UNAVAILABLE: i64 = 365;
    pub const TOO_LARGE: i64 = 10_334;
    pub const DUPLICATE_KEY: i64 = 11_000;
}

#[derive(Debug, Clone)]
pub struct Reply {
    pub opcode: i32,
    pub response_to: i32,
    pub body: Document,
}

impl Reply {
    pub(super) fn decode(bytes: &[u8]) -> Reply {
        let word = |at: usize| <[u8; 4]>::try_from(&bytes[at..at + 4]).unwrap();
        let (response_to, opcode) = (i32::from_le_bytes(word(8)), i32::from_le_bytes(word(12)));
        let mut end = bytes.len();
        let start = match opcode {
            // Flags, cursor id, starting position and the number of documents.
            OP_REPLY => HEADER_BYTES + 20,
            OP_MSG => {
                if u32::from_le_bytes(word(HEADER_BYTES)) & CHECKSUM_PRESENT != 0 {
                    end -= 4;
                    assert_eq!(u32::from_le_bytes(word(end)), crc_fast::crc32_iscsi(&bytes[..end]), "checksum");
                }
                assert_eq!(bytes[HEADER_BYTES + 4], 0, "a reply starts with its body section");
                HEADER_BYTES + 5
            }
            other => panic!("a reply has the opcode {other}"),
        };
        assert_eq!(start + u32::from_le_bytes(word(start)) as usize, end, "a reply is exactly one document");
        Reply { opcode, response_to, body: Document::from_reader(&bytes[start..end]).unwrap() }
    }

    /// The error of the command, of its first failed write, or of its write concern.
    fn failure(&self) -> Option<&Document> {
        if self.body.get("ok").and_then(integer) != Some(1) {
            return Some(&self.body);
        }
        let write_error = self.body.get_array("writeErrors").ok().and_then(|errors| errors.first()?.as_document());
        write_error.or(self.body.get_document("writeConcernError").ok())
    }

    /// Whether the command and all of its writes succeeded.
    pub fn is_ok(&self) -> bool {
        self.failure().is_none()
    }

    /// The error code; `None` for a success.
    pub fn code(&self) -> Option<i64> {
        self.failure()?.get("code").and_then(integer)
    }

    pub fn has_label(&self, label: &str) -> bool {
        self.body.get_array("errorLabels").is_ok_and(|labels| labels.iter().any(|one| one.as_str() == Some(label)))
    }

    /// Whether the reply is an error after which the write may or may not have been applied.
    pub fn is_in_doubt(&self) -> bool {
        self.has_label("RetryableWriteError")
            || self.has_label("UnknownTransactionCommitResult")
            || self.body.contains_key("writeConcernError")
    }

    /// The body of a reply that must be a success.
    #[track_caller]
    pub fn ok(self) -> Document {
        assert!(self.is_ok(), "not a success: {self}");
        self.body
    }

    /// The message of a reply that must be the error `code`.
    #[track_caller]
    pub fn error(&self, code: i64) -> String {
        assert_eq!(self.code(), Some(code), "{self}");
        self.failure().and_then(|failure| failure.get_str("errmsg").ok()).expect("an error has a message").to_owned()
    }

    /// The cursor id and the batch of a reply that must be a success. The id is 0 after the last batch.
    #[track_caller]
    pub fn batch(self) -> (i64, Vec<Document>) {
        let body = self.ok();
        let cursor = body.get_document("cursor").unwrap();
        let batch = cursor.get_array("firstBatch").or_else(|_| cursor.get_array("nextBatch")).unwrap();
        (cursor.get_i64("id").unwrap(), batch.iter().map(|one| one.as_document().unwrap().clone()).collect())
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.600}", self.body.to_string())
    }
}

/// The value of a whole number of any BSON type.
pub fn integer(value: &Bson) -> Option<i64> {
    match *value {
        Bson::Int32(number) => Some(number.into()),
        Bson::Int64(number) => Some(number),
        Bson::Double(number) if number.fract() == 0.0 => Some(number as i64),
        _ => None,
    }
}
