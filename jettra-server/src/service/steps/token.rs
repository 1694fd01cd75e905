//! The progress of a run in steps, which the client keeps.
//!
//! A token consists of fields that are separated by dots, and needs no quoting in a URL or a shell. Nodes of different
//! releases exchange it through the client, so its form and its checksum must not change.

use jettra_client::syntax::{self, Language};

use crate::document::names::quote_truncated;
use crate::document::{Filter, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::query::Cursor;
use crate::service::job::StepSize;
use crate::service::statements::Source;

const CHECKSUM_DIGITS: usize = 16;
/// No run reaches this number of steps or documents, so its counters cannot overflow.
const MAX_COUNT: u64 = 1 << 62;

/// Identifies a statement with its database and its parameters. White space and comments do not count.
pub(super) struct StatementDigest([u8; 32]);

impl StatementDigest {
    pub fn of(source: &Source) -> StatementDigest {
        source.cost.run(|| {
            let words = syntax::tokens(&source.text, Language::of(&source.text)).filter(|token| !token.is_blank());
            let parameters = source.parameters.iter().map(|json| json.get());

            let mut hasher = blake3::Hasher::new();
            for part in [source.db.as_str()].into_iter().chain(words.map(|token| token.text)).chain(parameters) {
                hasher.update(&(part.len() as u64).to_be_bytes()).update(part.as_bytes());
            }
            StatementDigest(hasher.finalize().into())
        })
    }

    /// Detects a damaged token, and the token of another statement. It is not a signature: a token grants nothing.
    fn checksum(&self, fields: &str) -> String {
        blake3::keyed_hash(&self.0, fields.as_bytes()).to_hex()[..CHECKSUM_DIGITS].to_owned()
    }
}

/// The next step of a run.
#[derive(Debug)]
pub(super) struct Token {
    /// The random id of the run, in hexadecimal.
    pub run: String,
    /// The number of the step in the run's session. The start has the number 1.
    pub sequence: u64,
    /// The time of the statement, which is the same in all steps.
    pub now_ms: u64,
    /// The id of the collection, if it existed at the start.
    pub collection: Option<u64>,
    pub is_delete: bool,
    pub size: StepSize,
    /// The totals of the earlier steps, and the revision of their last write.
    pub matched: u64,
    pub modified: u64,
    pub rev: Option<u64>,
    /// The cursor of their last document.
    pub after: Option<String>,
}

impl Token {
    pub fn encode(&self, statement: &StatementDigest) -> String {
        let optional = |number: Option<u64>| number.map(|number| number.to_string()).unwrap_or_default();
        let fields = [
            self.run.clone(),
            self.sequence.to_string(),
            self.now_ms.to_string(),
            optional(self.collection),
            if self.is_delete { "d" } else { "u" }.to_owned(),
            self.size.documents().to_string(),
            self.size.steps_until_growth().to_string(),
            self.matched.to_string(),
            self.modified.to_string(),
            optional(self.rev),
            self.after.clone().unwrap_or_default(),
        ]
        .join(".");
        format!("{fields}.{}", statement.checksum(&fields))
    }

    /// `limits` is the largest size of a step on this node.
    ///
    /// # Errors
    /// `bad_request` unless the text is a token of this statement.
    pub fn parse(text: &str, statement: &StatementDigest, limits: StepSize) -> Result<Token> {
        let checked = text.rsplit_once('.').filter(|(fields, checksum)| statement.checksum(fields) == *checksum);
        checked.and_then(|(fields, _)| Token::of_fields(fields, limits)).ok_or_else(|| {
            Error::bad_request(format!(
                "steps: {} is not a token of this statement: send it with the database, the statement and the \
                 parameters of the first step",
                quote_truncated(text)
            ))
        })
    }

    fn of_fields(fields: &str, limits: StepSize) -> Option<Token> {
        let fields: Vec<&str> = fields.split('.').collect();
        let [run, sequence, now_ms, collection, verb, size, delay, matched, modified, rev, after] = fields[..] else {
            return None;
        };
        let count = |field: &str| field.parse::<u64>().ok().filter(|count| *count < MAX_COUNT);

        Some(Token {
            run: run.to_owned(),
            sequence: count(sequence).filter(|sequence| *sequence > 1)?,
            now_ms: count(now_ms)?,
            collection: collection.parse().ok(),
            is_delete: verb == "d",
            size: limits.resumed(size.parse().ok()?, delay.parse().ok()?),
            matched: count(matched)?,
            modified: count(modified)?,
            rev: rev.parse().ok(),
            after: (!after.is_empty()).then(|| after.to_owned()),
        })
    }

    /// The id of the last document of the earlier steps.
    pub fn last_id(&self, model: ValueModel) -> Option<String> {
        let cursor = Cursor::parse(self.after.as_deref()?, &Filter::all(model), &Sort::by_id(model)).ok()?;
        Some(cursor.id().to_owned())
    }
}
