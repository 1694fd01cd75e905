//! The state of a change stream between commands.

use jettra_client::wire::Position;

use super::cluster_time::ClusterTime;
use super::failure::{Cause, fail};
use super::fields::Fields;
use crate::document::{CollectionName, DatabaseName};
use crate::error::Result;
use crate::query::logical::Pipeline;
use crate::service::watch::changes::Poller;

/// A position in a stream.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Token {
    pub position: Position,
    pub phase: Phase,
    /// The number of fragments of the next event that have been returned.
    pub fragments: u32,
}

/// A drop or a rename is followed by `invalidate` at the same position.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    Open = 0,
    Ending = 1,
    Invalidated = 2,
}

impl Token {
    pub fn to_json(self) -> String {
        let fragments = if self.fragments > 0 { format!("{:08X}", self.fragments) } else { String::new() };
        format!(r#"{{"_data":"{:016X}{:08X}{:02X}{fragments}"}}"#, self.position.rev, self.position.n, self.phase as u8)
    }

    pub fn parse(fields: &Fields<'_>) -> Result<Token> {
        let text = fields.text("_data")?.unwrap_or_default();
        let part = |range| u64::from_str_radix(text.get(range)?, 16).ok();
        let token = || {
            let phase = *[Phase::Open, Phase::Ending, Phase::Invalidated].get(part(24..26)? as usize)?;
            let fragments = if text.len() > 26 { part(26..34)? as u32 } else { 0 };
            Some(Token { fragments, position: Position { rev: part(0..16)?, n: part(16..24)? as u32 }, phase })
        };
        token()
            .filter(|_| matches!(text.len(), 26 | 34))
            .ok_or_else(|| fail(Cause::INVALID_RESUME_TOKEN, "this resume token was not issued by JettraDB"))
    }
}

/// The document that an update event includes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FullDocument {
    None,
    /// The current version.
    Lookup,
    /// The version that the update wrote, if it is still kept.
    WhenAvailable,
    Required,
}

/// Whether an event includes the version before its change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum PreImage {
    Off,
    WhenAvailable,
    Required,
}

/// An open change stream.
pub struct ChangeStream {
    /// `None` for a stream over all databases.
    pub db: Option<DatabaseName>,
    pub col: Option<CollectionName>,
    pub poller: Poller,
    pub pipeline: Pipeline,
    /// Whether the pipeline names `fullDocument` or `fullDocumentBeforeChange`.
    pub pipeline_reads_images: bool,
    pub full_document: FullDocument,
    pub pre_image: PreImage,
    /// `showExpandedEvents`.
    pub is_expanded: bool,
    /// Whether the pipeline ended with `$changeStreamSplitLargeEvent`.
    pub splits_events: bool,
    /// The last event that was returned or skipped.
    pub token: Token,
    /// The time of that event, unless the stream has just been opened.
    pub time: Option<ClusterTime>,
    /// Changes before this second are skipped: `startAtOperationTime` may lie in the future.
    pub start_second: u64,
}
