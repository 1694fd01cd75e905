//! The wire format of Raft's calls between nodes.
//!
//! Every call names its cluster, sender and target. Calls are JSON, except for appends, which are frequent and use big-endian
//! numbers around the unchanged commands.
//!
//! ```text
//! append:   vote (term u64, node u64) | log id before | committed log id | entries u32 | entry*
//! log id:   0 u8, or 1 u8, term u64, index u64
//! entry:    term u64 | index u64 | kind u8 | length u32 | content: nothing, a command, or a membership as JSON
//! ```

use std::io;

use bytes::{Buf as _, Bytes};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use serde::{Deserialize, Serialize};

use super::history::History;
use super::log::{Entry, LogId, Proposal, Vote, json};
use super::types::TypeConfig;

/// A call with its cluster, sender and target.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Envelope<T> {
    /// The id of the sender's cluster, which must also be the target's.
    pub cluster: String,
    /// The sender's Raft id.
    pub from: u64,
    /// The target's Raft id.
    pub to: u64,
    /// The call's own content.
    pub body: T,
}

/// A leader's or a candidate's call, with the history of its log.
#[derive(Serialize)]
pub(super) struct CallWithHistory<'a, T> {
    #[serde(flatten)]
    call: &'a Envelope<T>,
    #[serde(skip_serializing_if = "Option::is_none")]
    history: Option<History>,
}

impl<'a, T> CallWithHistory<'a, T> {
    /// A history without ids is omitted, because Raft's own messages show its terms.
    pub fn new(call: &'a Envelope<T>, history: History) -> Self {
        CallWithHistory { call, history: Some(history).filter(|history| !history.leaderships.is_empty()) }
    }
}

/// The history in a [`CallWithHistory`].
pub(super) fn read_history(call: &[u8]) -> serde_json::Result<Option<History>> {
    #[derive(Deserialize)]
    struct Call {
        history: Option<History>,
    }
    Ok(serde_json::from_slice::<Call>(call)?.history)
}

const BLANK: u8 = 0;
const COMMAND: u8 = 1;
const MEMBERSHIP: u8 = 2;

/// Encodes an append request at the end of `out`.
pub fn write_append(out: &mut Vec<u8>, rpc: &AppendEntriesRequest<TypeConfig>) -> io::Result<()> {
    let leader = rpc.vote.leader_id();
    write_number(out, leader.term);
    write_number(out, leader.voted_for);
    write_log_id(out, rpc.prev_log_id);
    write_log_id(out, rpc.leader_commit);
    out.extend_from_slice(&length(rpc.entries.len())?);
    for entry in &rpc.entries {
        write_number(out, entry.log_id.committed_leader_id().term);
        write_number(out, entry.log_id.index);
        let membership;
        let (kind, content): (u8, &[u8]) = match &entry.payload {
            EntryPayload::Blank => (BLANK, &[]),
            EntryPayload::Normal(command) => (COMMAND, &command.0),
            EntryPayload::Membership(m) => {
                membership = json::encode(m)?;
                (MEMBERSHIP, &membership)
            }
        };
        out.push(kind);
        out.extend_from_slice(&length(content.len())?);
        out.extend_from_slice(content);
    }
    Ok(())
}

fn write_number(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(&number.to_be_bytes());
}

fn write_log_id(out: &mut Vec<u8>, id: Option<LogId>) {
    out.push(u8::from(id.is_some()));
    if let Some(id) = id {
        write_number(out, id.committed_leader_id().term);
        write_number(out, id.index);
    }
}

fn length(length: usize) -> io::Result<[u8; 4]> {
    u32::try_from(length).map(u32::to_be_bytes).map_err(|_| io::Error::other("an append exceeds 4 GiB"))
}

/// Decodes the output of [`write_append`]. The commands share the buffer of `bytes` instead of being copied.
pub fn read_append(mut bytes: Bytes) -> io::Result<AppendEntriesRequest<TypeConfig>> {
    let bytes = &mut bytes;
    let vote = Vote::new_committed(number(bytes)?, number(bytes)?);
    let (prev_log_id, leader_commit) = (log_id(bytes)?, log_id(bytes)?);
    let count = bytes.try_get_u32().map_err(broken)?;
    // An entry takes at least 21 bytes, which limits the allocation that a corrupt count can cause.
    let mut entries = Vec::with_capacity((count as usize).min(bytes.len() / 21));
    for _ in 0..count {
        let log_id = LogId::new_term_index(number(bytes)?, number(bytes)?);
        let kind = bytes.try_get_u8().map_err(broken)?;
        let length = bytes.try_get_u32().map_err(broken)? as usize;
        if length > bytes.len() {
            return Err(broken("an entry is longer than the append"));
        }
        let content = bytes.split_to(length);
        let payload = match kind {
            BLANK => EntryPayload::Blank,
            COMMAND => EntryPayload::Normal(Proposal(content)),
            MEMBERSHIP => EntryPayload::Membership(json::decode(&content)?),
            other => return Err(broken(format!("unknown entry kind {other}"))),
        };
        entries.push(Entry { log_id, payload });
    }
    if !bytes.is_empty() {
        return Err(broken("unexpected bytes after the append"));
    }
    Ok(AppendEntriesRequest { vote, prev_log_id, leader_commit, entries })
}

fn broken(why: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.to_string())
}

fn number(bytes: &mut Bytes) -> io::Result<u64> {
    bytes.try_get_u64().map_err(broken)
}

fn log_id(bytes: &mut Bytes) -> io::Result<Option<LogId>> {
    match bytes.try_get_u8().map_err(broken)? {
        0 => Ok(None),
        _ => Ok(Some(LogId::new_term_index(number(bytes)?, number(bytes)?))),
    }
}

#[cfg(test)]
mod tests {
    use openraft::Membership;

    use super::super::log::Member;
    use super::*;

    #[test]
    fn an_append_travels_unchanged_and_a_part_of_it_is_none() {
        let command = br#"{"op":"save","doc":{"_id":"1","n":12345678901234567890.10}}"#;
        let membership = Membership::new(
            vec![[1].into()],
            std::collections::BTreeMap::from([(1, Member { name: "node1".into(), ..Member::default() })]),
        )
        .unwrap();
        let rpc = AppendEntriesRequest {
            vote: Vote::new_committed(3, 1),
            prev_log_id: Some(LogId::new_term_index(2, 4)),
            leader_commit: None,
            entries: vec![
                Entry { log_id: LogId::new_term_index(3, 5), payload: EntryPayload::Blank },
                Entry {
                    log_id: LogId::new_term_index(3, 6),
                    payload: EntryPayload::Normal(Proposal(Bytes::from_static(command))),
                },
                Entry { log_id: LogId::new_term_index(3, 7), payload: EntryPayload::Membership(membership) },
            ],
        };
        let mut bytes = Vec::new();
        write_append(&mut bytes, &rpc).unwrap();
        let read = read_append(Bytes::from(bytes.clone())).unwrap();
        assert_eq!((read.vote, read.prev_log_id, read.leader_commit), (rpc.vote, rpc.prev_log_id, None));
        assert_eq!(read.entries, rpc.entries);
        for length in 0..bytes.len() {
            assert!(read_append(Bytes::copy_from_slice(&bytes[..length])).is_err(), "{length}");
        }
        bytes.push(0);
        assert!(read_append(bytes.into()).is_err());
    }
}
