//! A document of `_sessions`: `{"_id":…,"acked":…,"outcomes":[{"sequence":…,"hash":…,"outcome":…},…]}`.
//!
//! Every numbered write rewrites it, but only a retry looks at an earlier outcome. The outcomes therefore stay text.

use std::borrow::Cow;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::document::json::{Fields, member, parse_u64};
use crate::document::value::compose::ArrayWriter;
use crate::state::model::{Halt, Outcome, system};

/// Room for the outcome of a single write, and for the text around the outcomes.
const SHORT_BYTES: usize = 192;

/// The record of a session. The default is that of a new one.
#[derive(Default)]
pub(super) struct SessionRecord<'a> {
    acked: u64,
    /// The number and the JSON of each request above `acked`, in sequence order.
    requests: SmallVec<(u64, Cow<'a, [u8]>), 4>,
}

/// One of the `outcomes`.
#[derive(Serialize, Deserialize)]
pub(super) struct Numbered<H, O> {
    pub sequence: u64,
    /// The hash of the request, from [`crate::replay::SESSION_HASHES`] on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hash: Option<H>,
    pub outcome: O,
}

pub(super) type StoredRequest = Numbered<String, Outcome>;

impl<'a> SessionRecord<'a> {
    pub fn parse(body: &'a [u8]) -> Result<Self, Halt> {
        Self::read(body).ok_or_else(|| Halt::damage("a session's record cannot be read"))
    }

    fn read(body: &'a [u8]) -> Option<Self> {
        let mut fields = Fields::of_object(body).ok()?;
        let acked = parse_u64(fields.find("acked")?)?;
        let mut outcomes = Fields::of_array(fields.rest_if("outcomes")?).ok()?;

        let mut requests = SmallVec::new();
        while let Some((_, json)) = outcomes.next_raw().ok()? {
            let sequence = parse_u64(Fields::of_object(json).ok()?.find("sequence")?)?;
            requests.push((sequence, Cow::Borrowed(json)));
        }
        Some(SessionRecord { acked, requests })
    }

    /// The highest number that the client has acknowledged.
    pub fn acked(&self) -> u64 {
        self.acked
    }

    /// The number of stored outcomes.
    pub fn count(&self) -> usize {
        self.requests.len()
    }

    pub fn get(&self, sequence: u64) -> Result<Option<StoredRequest>, Halt> {
        let position = self.requests.binary_search_by_key(&sequence, |(known, _)| *known).ok();
        position.map(|position| parse_request(&self.requests[position].1)).transpose()
    }

    /// Whether the outcomes, without their numbers and hashes, are longer than `limit`.
    pub fn exceeds(&self, limit: usize) -> Result<bool, Halt> {
        if self.requests.iter().map(|(_, json)| json.len()).sum::<usize>() <= limit {
            return Ok(false);
        }
        let lengths = self.requests.iter().map(|(_, json)| member(json, "outcome").map(<[u8]>::len));
        let total: Option<usize> = lengths.sum();
        Ok(total.ok_or_else(|| Halt::damage("a session's record lacks an outcome"))? > limit)
    }

    pub fn acknowledge(&mut self, acked: u64) {
        let acked = self.acked.max(acked);
        self.acked = acked;
        self.requests.retain(|(sequence, _)| *sequence > acked);
    }

    /// Adds the outcome of a number that has none. An empty hash is left out.
    pub fn insert(&mut self, sequence: u64, hash: &str, outcome: &Outcome) -> Result<(), Halt> {
        debug_assert!(sequence > self.acked && self.requests.iter().all(|(known, _)| *known != sequence));

        let mut json = Vec::with_capacity(SHORT_BYTES);
        write(&mut json, &Numbered { sequence, hash: (!hash.is_empty()).then_some(hash), outcome })?;
        let position = self.requests.partition_point(|(known, _)| *known < sequence);
        self.requests.insert(position, (sequence, Cow::Owned(json)));
        Ok(())
    }

    /// Passes each outcome to `change`, which returns whether it has changed it. Returns whether any has changed.
    pub fn change_outcomes(
        &mut self,
        mut change: impl FnMut(&mut Outcome) -> Result<bool, Halt>,
    ) -> Result<bool, Halt> {
        let mut is_changed = false;
        for (_, json) in &mut self.requests {
            let mut request = parse_request(json)?;
            if change(&mut request.outcome)? {
                let mut changed = Vec::new();
                write(&mut changed, &request)?;
                *json = Cow::Owned(changed);
                is_changed = true;
            }
        }
        Ok(is_changed)
    }

    pub fn encode(&self, id: &str) -> Result<Bytes, Halt> {
        let requests: usize = self.requests.iter().map(|(_, json)| json.len() + 1).sum();
        let mut out = Vec::with_capacity(SHORT_BYTES + id.len() + requests);

        out.extend_from_slice(br#"{"_id":"#);
        write(&mut out, id)?;
        out.extend_from_slice(br#","acked":"#);
        write(&mut out, &self.acked)?;

        out.extend_from_slice(br#","outcomes":"#);
        let mut array = ArrayWriter::new(&mut out);
        self.requests.iter().for_each(|(_, json)| array.push(json));
        array.end();
        out.push(b'}');
        Ok(out.into())
    }
}

fn parse_request(json: &[u8]) -> Result<StoredRequest, Halt> {
    system::parse(json, "a session's record")
}

fn write(out: &mut Vec<u8>, value: &(impl Serialize + ?Sized)) -> Result<(), Halt> {
    serde_json::to_writer(out, value).map_err(|error| Halt::damage(format!("a session's record: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::model::CommandResult;

    #[test]
    fn the_stored_form_does_not_change() {
        let outcome = |rev| Outcome::of(rev, Ok(CommandResult::Done { changed: true }));
        let mut record = SessionRecord::default();
        assert_eq!(record.encode("s").unwrap(), r#"{"_id":"s","acked":0,"outcomes":[]}"#);
        for (sequence, hash) in [(3, "ab"), (1, "cd"), (2, "")] {
            record.insert(sequence, hash, &outcome(10 + sequence)).unwrap();
        }

        let id = "\",\"acked\":9\u{1f}";
        let stored = record.encode(id).unwrap();
        let mut record = SessionRecord::parse(&stored).unwrap();
        record.acknowledge(1);
        let expected = concat!(
            r#"{"_id":"\",\"acked\":9\u001f","acked":1,"outcomes":["#,
            r#"{"sequence":2,"outcome":{"rev":12,"result":{"Ok":{"done":{"changed":true}}}}},"#,
            r#"{"sequence":3,"hash":"ab","outcome":{"rev":13,"result":{"Ok":{"done":{"changed":true}}}}}]}"#
        );
        assert_eq!(record.encode(id).unwrap(), expected);

        let hashes = [1, 2, 3].map(|sequence| record.get(sequence).unwrap().map(|request| request.hash));
        assert_eq!(hashes, [None, Some(None), Some(Some("ab".to_owned()))]);
        let bytes = 2 * serde_json::to_string(&outcome(12)).unwrap().len();
        assert_eq!([bytes - 1, bytes].map(|limit| record.exceeds(limit).unwrap()), [true, false]);
    }

    #[test]
    fn a_damaged_record_is_an_error() {
        for body in ["", "{}", r#"{"acked":1,"outcomes":[{}]}"#, r#"{"acked":1,"outcomes":[{"sequence":2]}"#] {
            assert!(SessionRecord::parse(body.as_bytes()).is_err(), "{body}");
        }
    }
}
