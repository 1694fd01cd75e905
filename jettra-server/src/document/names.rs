//! Types for names and ids. Input is parsed into them at the API boundary, so other code never sees an invalid one.

use std::borrow::Borrow;
use std::fmt;

use smol_str::SmolStr;
use unicode_normalization::char::is_combining_mark;
use unicode_normalization::{UnicodeNormalization, is_nfc};

use super::extended::{Typed, id};
use super::model::ValueModel;
use super::unicode;
use crate::error::{Error, Result};
use crate::sys::environment::Environment;

/// The maximum length of a database, collection or node name, in characters.
pub const MAX_NAME: usize = 120;
/// The maximum length of a database or collection name, in bytes.
pub const MAX_NAME_BYTES: usize = 360;
/// Bytes in the longest document id of a `json` database, and of any database below [`crate::replay::LONG_IDS`].
pub const MAX_DOCUMENT_ID: usize = 512;
/// Bytes in the longest string `_id` of a `bson` database. Its key has one more, and stored lengths have 16 bits.
pub const MAX_BSON_ID: usize = 2_048;
/// Bytes in the longest collection name that only a `bson` database accepts, as in MongoDB.
pub const MAX_BSON_NAME_BYTES: usize = 255;
/// Bytes in the longest name that only a `bson` database can have, as in MongoDB.
const MAX_BSON_DATABASE_BYTES: usize = 63;
/// The collections that every new database has.
pub const STANDARD_COLLECTIONS: [&str; 3] = ["_engine", "_info", "_rules"];
/// The database that exposes the system's own data.
pub const SYSTEM_DATABASE: &str = "_system";

/// Whether a collection describes its database instead of holding application data. Such a collection is exempt from rules,
/// hidden from drivers and from users who are not administrators, and writable only by owners.
pub fn is_reserved(collection: &str) -> bool {
    STANDARD_COLLECTIONS.contains(&collection)
}

macro_rules! names {
    ($($(#[$doc:meta])* $name:ident: $check:ident;)*) => {
        $($(#[$doc])*
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(SmolStr);

        // `NodeName` does not use all of these methods.
        #[allow(dead_code)]
        impl $name {
            /// Whether the name consists only of `[A-Za-z0-9_.-]`, so that every version accepts it.
            pub fn is_plain(&self) -> bool {
                is_plain(&self.0)
            }

            /// Parses a name from a log entry, with checks that do not depend on the Unicode version. Every replica must
            /// accept the same entries, so the characters are validated only when the name arrives, by
            /// [`parse`](Self::parse).
            pub fn of_the_log(name: &str) -> Result<Self> {
                let is_sane = (1..=MAX_NAME_BYTES).contains(&name.len())
                    && !name.starts_with('.')
                    && !name.bytes().any(|byte| byte.is_ascii_control() || byte == b'/');
                if is_sane { Ok($name(name.into())) } else { $check(name).map(|()| $name(name.into())) }
            }

            /// Parses a name. Fails with `invalid_name` if it is invalid.
            pub fn parse(name: &str) -> Result<Self> {
                $check(name)?;
                Ok($name(name.into()))
            }
        }

        text_type!($name);)*
    };
}

macro_rules! text_type {
    ($name:ident) => {
        impl $name {
            /// The underlying string.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&*self.0, f)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.0.into()
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl std::str::FromStr for $name {
            type Err = Error;

            fn from_str(text: &str) -> Result<Self> {
                Self::parse(text)
            }
        }
    };
}

names! {
    /// A database name: 1 to 120 letters, digits, combining marks, `_`, `.`, `-` and inner spaces, in any script. It must be
    /// in Unicode NFC, have at most 360 bytes and not start with `.`. A `bson` database also accepts MongoDB's names.
    DatabaseName: check_database;
    /// The name of a collection in either value model: like that of a database, or any that MongoDB accepts.
    CollectionName: check_collection;
    /// The name of a node, as set by `NodeID`. It matches `[A-Za-z0-9_.-]{1,120}` and does not start with `.`.
    NodeName: check_node;
}

impl DatabaseName {
    /// Whether this is `_system`.
    pub fn is_system(&self) -> bool {
        self.as_str() == SYSTEM_DATABASE
    }

    /// `invalid_name` if a user cannot create a `json` database of this name.
    pub fn check_creatable(&self) -> Result<()> {
        self.check_creatable_in(ValueModel::Json)
    }

    /// `invalid_name` if a user cannot create a database of this name and model.
    pub(crate) fn check_creatable_in(&self, model: ValueModel) -> Result<()> {
        if model.is_json() {
            check_name("database", self.as_str())?;
        }
        self.check_prefix(model)
    }

    /// Whether only a `bson` database can have this name.
    pub(crate) fn needs_bson(&self) -> bool {
        !self.is_system() && self.check_creatable().is_err()
    }

    /// The part of [`Self::check_creatable_in`] that `apply` repeats, because it does not depend on Unicode's tables.
    pub(crate) fn check_prefix(&self, model: ValueModel) -> Result<()> {
        if self.0.starts_with('_') && (model.is_json() || self.is_system() || !is_mongodb_database(&self.0)) {
            return Err(reserved("database", self.as_str()));
        }
        Ok(())
    }
}

impl NodeName {
    /// `node-<number>`.
    pub fn numbered(number: u64) -> Self {
        NodeName(format!("node-{number}").into())
    }
}

impl CollectionName {
    /// Parses the name of a collection in a database of this model.
    pub(crate) fn parse_in(name: &str, model: ValueModel) -> Result<Self> {
        let name = Self::parse(name)?;
        name.check_in(model).map(|()| name)
    }

    /// See [`is_reserved`].
    pub(crate) fn is_reserved(&self) -> bool {
        is_reserved(self.as_str())
    }

    /// `invalid_name` if the name has characters or a length that this model does not accept.
    pub(crate) fn check_in(&self, model: ValueModel) -> Result<()> {
        if model.is_bson() { Ok(()) } else { check_name("collection", self.as_str()) }
    }

    /// `invalid_name` if a `json` database cannot have a collection of this name.
    pub fn check_creatable(&self) -> Result<()> {
        self.check_creatable_in(ValueModel::Json)
    }

    /// `invalid_name` if a database of this model cannot have a collection of this name.
    pub(crate) fn check_creatable_in(&self, model: ValueModel) -> Result<()> {
        self.check_in(model)?;
        self.check_prefix(model)
    }

    /// The part of [`Self::check_creatable_in`] that `apply` repeats, because it does not depend on Unicode's tables.
    pub(crate) fn check_prefix(&self, model: ValueModel) -> Result<()> {
        if model.is_json() && self.as_str().starts_with('_') && !self.is_reserved() {
            return Err(reserved("collection", self.as_str()));
        }
        Ok(())
    }
}

/// A document's `_id`: 1 to 512 bytes of UTF-8, or in a `bson` database the key of a value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DocumentId(SmolStr);

text_type!(DocumentId);

impl DocumentId {
    /// Parses a stored id of either value model; `bad_request` if it is empty or too long.
    pub fn parse(id: &str) -> Result<Self> {
        if Self::is_usable(id) { Ok(DocumentId(id.into())) } else { Self::of_string(id) }
    }

    /// The id of a document in a `json` database; `bad_request` if it is empty or too long.
    pub(crate) fn of_string(id: &str) -> Result<Self> {
        if !(1..=MAX_DOCUMENT_ID).contains(&id.len()) {
            return Err(Error::bad_request(format!(
                "the document id {} has {} bytes; give one of 1 to {MAX_DOCUMENT_ID} bytes",
                quote_truncated(id),
                id.len()
            )));
        }
        Ok(DocumentId(id.into()))
    }

    /// The id of the document that a client names by this text. In a `bson` database the text may be Extended JSON.
    pub(crate) fn of_text(text: &str, model: ValueModel) -> Result<Self> {
        if model.is_bson() { Self::of_value(&id::parse(text)?) } else { Self::of_string(text) }
    }

    /// The id of a document in a `bson` database whose `_id` is this value.
    pub(crate) fn of_value(json: &[u8]) -> Result<Self> {
        Self::of_value_at(json, crate::feature::LEVEL)
    }

    /// Like [`Self::of_value`], with the limit of a feature level.
    pub(crate) fn of_value_at(json: &[u8], level: u64) -> Result<Self> {
        id::check(json)?;
        let key = id::key(json);
        let limit = if crate::replay::LONG_IDS.is_on(level) { MAX_BSON_ID } else { MAX_DOCUMENT_ID - 1 };
        if key.len() > limit + 1 {
            let found = super::parsing::context::quoted(json);
            return Err(Error::bad_request(format!(
                "_id {found} is too long: a string may have {limit} bytes, other types half of that"
            )));
        }
        Ok(DocumentId(key.into()))
    }

    /// A new id that sorts by time: a UUID of version 7, or an ObjectId in a `bson` database.
    ///
    /// # Errors
    /// None in practice.
    pub(crate) fn generate(model: ValueModel, environment: &Environment) -> Result<Self> {
        let now_ms = environment.clock.now_ms();
        if model.is_bson() {
            return Self::of_value(&Typed::ObjectId(id::object_id(now_ms, &environment.random)).to_json());
        }
        Self::parse(&environment.random.uuid_v7(now_ms).to_string())
    }

    /// Whether `id` has a valid length for a stored document id.
    pub fn is_usable(id: &str) -> bool {
        (1..=MAX_DOCUMENT_ID).contains(&id.len()) || (id::is_key(id) && id.len() <= MAX_BSON_ID + 1)
    }
}

/// Quotes a value for a message, truncating it after 64 bytes.
pub fn quote_truncated(value: &str) -> String {
    quote_truncated_with(value, unicode::quote)
}

/// Like [`quote_truncated`], with the escapes of JSON.
pub(crate) fn quote_json_truncated(value: &str) -> String {
    quote_truncated_with(value, unicode::quote_json)
}

fn quote_truncated_with(value: &str, quote: fn(&str) -> String) -> String {
    const MAX_QUOTED_BYTES: usize = 64;
    if value.len() <= MAX_QUOTED_BYTES {
        return quote(value);
    }
    quote(&value[..value.floor_char_boundary(MAX_QUOTED_BYTES)]) + "…"
}

/// Like [`quote_truncated`], but shows the key of a document in a `bson` database as its `_id`.
///
/// The parsers that `apply` runs use it for names too, because their messages are stored and must not change.
pub fn quote_for_model(value: &str, model: ValueModel) -> String {
    quote_truncated(&id::for_client(value, None, model))
}

fn is_plain(name: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
    (1..=MAX_NAME).contains(&name.len()) && !name.starts_with('.') && name.bytes().all(allowed)
}

fn check_node(name: &str) -> Result<()> {
    if is_plain(name) {
        return Ok(());
    }
    Err(Error::invalid_name(format!(
        "{} is not a valid node name; use 1 to {MAX_NAME} of the characters A-Z a-z 0-9 _ . - and do not start with \
         a dot",
        quote_truncated(name)
    )))
}

/// Whether MongoDB accepts a database name, except for `*`, which stands for all databases in a user's roles.
fn is_mongodb_database(name: &str) -> bool {
    let is_forbidden = |byte| matches!(byte, b'/' | b'\\' | b'.' | b' ' | b'"' | b'$' | 0);
    (1..=MAX_BSON_DATABASE_BYTES).contains(&name.len()) && name != "*" && !name.bytes().any(is_forbidden)
}

fn check_database(name: &str) -> Result<()> {
    if is_mongodb_database(name) { Ok(()) } else { check_name("database", name) }
}

fn check_collection(name: &str) -> Result<()> {
    let is_valid_in_mongodb =
        (1..=MAX_BSON_NAME_BYTES).contains(&name.len()) && !name.starts_with('.') && !name.contains(['$', '\0']);
    if is_valid_in_mongodb { Ok(()) } else { check_name("collection", name) }
}

fn check_name(what: &str, name: &str) -> Result<()> {
    // Fast path: this runs on every request, and most names are plain ASCII.
    if is_plain(name) {
        return Ok(());
    }
    match name_fault(name) {
        None => Ok(()),
        Some(fault) => Err(Error::invalid_name(format!(
            "{} is no {what} name: {fault}; use 1 to {MAX_NAME} letters, digits, _ . - and blanks inside, not starting \
             with a dot",
            quote_truncated(name)
        ))),
    }
}

/// The reason that a database or collection name is invalid, if it is.
fn name_fault(name: &str) -> Option<String> {
    let (first, last) = (name.chars().next(), name.chars().next_back());
    let (Some(first), Some(last)) = (first, last) else { return Some("it is empty".to_owned()) };
    if name.len() > MAX_NAME_BYTES || name.chars().count() > MAX_NAME {
        return Some(format!("it has more than {MAX_NAME} characters or {MAX_NAME_BYTES} bytes"));
    }
    if first == '.' {
        return Some("it starts with a dot".to_owned());
    }
    if first == ' ' || last == ' ' {
        return Some("it starts or ends with a blank".to_owned());
    }
    if is_combining_mark(first) {
        return Some("it starts with a mark that belongs to the character before it".to_owned());
    }
    if let Some(other) = name.chars().find(|c| !may_stand_in_name(*c)) {
        return Some(format!("U+{:04X} may not be in it", u32::from(other)));
    }
    if !is_nfc(name) {
        let composed = quote_truncated(&name.nfc().collect::<String>());
        return Some(format!("it is not in Unicode's normal form C, which is {composed}"));
    }
    None
}

fn may_stand_in_name(c: char) -> bool {
    // These letters and marks, such as fillers and variation selectors, would make different names look the same.
    let is_invisible = matches!(c,
        '\u{034f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}' | '\u{3164}'
        | '\u{fe00}'..='\u{fe0f}' | '\u{ffa0}' | '\u{e0100}'..='\u{e01ef}');
    let is_known = unicode::is_alphanumeric(c) || is_combining_mark(c) || matches!(c, '_' | '.' | '-' | ' ');
    is_known && !is_invisible
}

fn reserved(what: &str, name: &str) -> Error {
    Error::invalid_name(format!(
        "{} is reserved: names starting with _ belong to the system; choose another {what} name",
        quote_truncated(name)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_checked_and_long_ones_are_cut_in_the_message() {
        for good in ["a", "A-1_b.c", "_rules", &"x".repeat(120)] {
            assert!(DatabaseName::parse(good).is_ok() && NodeName::parse(good).is_ok(), "{good}");
        }
        for bad in ["", ".a", "a/b", &"x".repeat(121)] {
            assert!(CollectionName::parse_in(bad, ValueModel::Json).is_err() && NodeName::parse(bad).is_err(), "{bad}");
        }
        let message = NodeName::parse(&"ä".repeat(500)).unwrap_err().message().to_owned();
        assert!(message.len() < 300, "{message}");
    }

    #[test]
    fn names_of_databases_and_collections_are_of_any_script() {
        let longest = "\u{20000}".repeat(90);
        for good in ["almacén", "año", "ventas del año", "注文", "заказы", "हिन्दी", "a b", "٣", &longest]
        {
            assert!(DatabaseName::parse(good).is_ok(), "{good}");
            assert!(NodeName::parse(good).is_err(), "{good} as a node's");
        }
        for (bad, why) in [
            (" a", "blank"),
            ("a ", "blank"),
            ("a\tb", "U+0009"),
            ("a\u{202e}b", "U+202E"),
            ("a\u{200d}b", "U+200D"),
            ("a\u{3164}b", "U+3164"),
            ("a\u{a0}b", "U+00A0"),
            ("caf\u{65}\u{301}", "normal form C, which is \"café\""),
            ("\u{301}a", "mark"),
            ("a/b", "U+002F"),
            ("😀", "U+1F600"),
            (&"\u{20000}".repeat(91), "360 bytes"),
        ] {
            let message = CollectionName::parse_in(bad, ValueModel::Json).unwrap_err().message().to_owned();
            assert!(message.contains(why), "{message}");
        }
    }

    #[test]
    fn users_may_not_create_the_systems_names() {
        assert!(DatabaseName::parse("_x").unwrap().check_creatable().is_err());
        assert!(CollectionName::parse("_rules").unwrap().check_creatable_in(ValueModel::Json).is_ok());
        assert!(CollectionName::parse("_users").unwrap().check_creatable_in(ValueModel::Json).is_err());
    }

    #[test]
    fn a_bson_database_accepts_the_collection_names_of_mongodb() {
        for name in ["_User", "_Join:users:_Role", "a/../b", " a\n", "e\u{301}", "😀", &"x".repeat(255)] {
            let parsed = CollectionName::parse(name).unwrap();
            assert!(parsed.check_creatable_in(ValueModel::Bson).is_ok() && !parsed.is_reserved(), "{name}");
            assert!(parsed.check_creatable_in(ValueModel::Json).is_err(), "{name}");
            assert_eq!(CollectionName::of_the_log(name).unwrap(), parsed);
        }
        for name in ["", ".a", "a$b", "a\0b", &"x".repeat(256)] {
            assert!(CollectionName::parse(name).is_err(), "{name}");
        }
    }

    #[test]
    fn only_a_bson_database_has_longer_ids() {
        let longest = DocumentId::of_text(&"x".repeat(MAX_BSON_ID), ValueModel::Bson).unwrap();
        assert_eq!(DocumentId::parse(longest.as_str()).unwrap(), longest);
        assert!(DocumentId::of_text(longest.as_str(), ValueModel::Json).is_err());
        assert!(DocumentId::of_text(&"x".repeat(MAX_BSON_ID + 1), ValueModel::Bson).is_err());
    }

    #[test]
    fn ids_have_1_to_512_bytes() {
        assert!(DocumentId::parse("").is_err());
        assert!(DocumentId::parse(&"ä".repeat(256)).is_ok());
        assert!(DocumentId::parse(&"ä".repeat(257)).is_err());
    }
}
