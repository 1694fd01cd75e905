//! The change feed of `GET /api/watch`, which sends one Server-Sent Event for each change.
//!
//! ```text
//! id: 812.0
//! data: {"op":"save","db":"shop","col":"users","id":"ada","rev":812,"doc":{"_id":"ada","born":1815}}
//!
//! id: 815
//! event: progress
//! data: {"index":815}
//! ```

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

/// A position in the change feed: immediately after change `n` of revision `rev`.
///
/// The text form is `<rev>.<n>`, or `<rev>` for the position after all changes of that revision. Positions compare in commit
/// order, and are the same on every node. Serde uses the text form, so a position can be a field of a document.
///
/// ```
/// use jettra_client::wire::Position;
///
/// let position: Position = "812.3".parse()?;
/// assert_eq!((position.rev, position.n), (812, 3));
/// assert!(position < Position::after(812) && Position::after(812) < "813.0".parse()?);
/// assert_eq!(Position::after(812).to_string(), "812");
/// # Ok::<(), jettra_client::wire::NoPosition>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(with = "String"))]
pub struct Position {
    /// The revision.
    pub rev: u64,
    /// The number of the change within the revision, counted from 0. `u32::MAX` means after all of its changes.
    pub n: u32,
}

impl Position {
    /// Returns the position after all changes of revision `rev`.
    pub fn after(rev: u64) -> Position {
        Position { rev, n: u32::MAX }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.n {
            u32::MAX => write!(f, "{}", self.rev),
            n => write!(f, "{}.{n}", self.rev),
        }
    }
}

impl Serialize for Position {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Position {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Position, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// The error for a string that is not a valid [`Position`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NoPosition;

impl fmt::Display for NoPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a position has the form <rev> or <rev>.<n>, such as 812 or 812.0")
    }
}

impl std::error::Error for NoPosition {}

impl FromStr for Position {
    type Err = NoPosition;

    fn from_str(text: &str) -> Result<Position, NoPosition> {
        let digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        let (rev, n) = text.split_once('.').map_or((text, None), |(rev, n)| (rev, Some(n)));
        if !digits(rev) || !n.is_none_or(digits) {
            return Err(NoPosition);
        }
        let n = n.map_or(Ok(u32::MAX), str::parse).map_err(|_| NoPosition)?;
        Ok(Position { rev: rev.parse().map_err(|_| NoPosition)?, n })
    }
}

/// The kind of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum ChangeOp {
    /// A document was created, replaced, patched or restored.
    Save,
    /// A document was deleted.
    Delete,
    /// A collection was dropped, either directly or together with its database.
    DeleteCollection,
    /// A collection or its database was renamed.
    RenameCollection,
}

/// A change in the change feed.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ChangeData {
    /// The kind of change.
    pub op: ChangeOp,
    /// The name of the database at the revision of the change.
    pub db: String,
    /// The name of the collection at the revision of the change.
    pub col: String,
    /// The `_id` of the document; absent for a change to a collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The revision.
    pub rev: u64,
    /// The new name of a renamed collection.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<CollectionPath>,
    /// `ttl` if a TTL index deleted the document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// The saved document, if that version is still retained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "Option<serde_json::Map<String, serde_json::Value>>"))]
    pub doc: Option<Box<RawValue>>,
}

/// The full name of a collection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct CollectionPath {
    /// The database.
    pub db: String,
    /// The collection.
    pub col: String,
}

/// The data of a `progress` event: all changes up to this log index have been sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct ProgressData {
    /// The log index.
    pub index: u64,
}

/// The data of a `compacted` event: the changes after the stream's position are no longer retained.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct CompactedData {
    /// The oldest revision from which a watch can start.
    pub oldest: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_positions_are_read() {
        for text in ["0", "7", "7.0", "7.12", "18446744073709551615"] {
            assert_eq!(text.parse::<Position>().unwrap().to_string(), text);
        }
        for text in
            ["", ".", "7.", ".7", "-1", "+1", "1.+1", "1.2.3", "a", " 1", "1.4294967296", "18446744073709551616"]
        {
            assert_eq!(text.parse::<Position>(), Err(NoPosition), "{text}");
        }
    }
}
