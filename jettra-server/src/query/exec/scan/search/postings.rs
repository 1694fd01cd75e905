//! Merges the entries of several terms by document id.

use std::sync::Arc;

use crate::document::index::special::text::id_key;
use crate::error::Result;
use crate::query::exec::scan::reader::{Hit, Reader, SEEK_COST, items};
use crate::query::memory::Sorter;
use crate::query::optimize::access::KeyRange;
use crate::query::source::{Entry, Items};
use crate::state::InsertPosition;
use crate::storage::Order;

/// The terms that are read side by side. The entries of more terms are sorted, which can spill.
pub const MAX_STREAMS: usize = 16;

/// A document and its score.
pub struct Posting {
    pub id: String,
    pub position: Option<InsertPosition>,
    pub score: f64,
}

impl Posting {
    pub fn into_ranked(self) -> (Hit, Option<f64>) {
        (Hit { id: self.id, position: self.position, ..Hit::default() }, Some(self.score))
    }

    /// Appends bytes that sort by descending score and then by position.
    pub fn push_rank(&self, key: &mut Vec<u8>) {
        // Positive floats sort as their bits do.
        key.extend((!self.score.to_bits()).to_be_bytes());
        key.extend(self.position.into_iter().flat_map(InsertPosition::to_bytes));
    }

    /// The posting with an id and the bytes of [`Self::push_rank`].
    pub fn of_rank(id: &[u8], rank: &[u8]) -> Posting {
        let (score, position) = rank.split_at(size_of::<u64>());
        Posting {
            id: String::from_utf8_lossy(id).into_owned(),
            position: InsertPosition::split_first(position).map(|(position, _)| position),
            score: f64::from_bits(!score_bits(score)),
        }
    }
}

/// The documents that have a `wanted` term and no `negated` one, by id, each with the sum of its scores.
pub fn matching(reader: &Arc<Reader>, index: u64, wanted: &[KeyRange], negated: &[KeyRange]) -> Result<Items<Posting>> {
    let open = |range: &KeyRange| Stream::new(read(reader, index, range));
    let mut streams = if wanted.len() <= MAX_STREAMS {
        wanted.iter().map(open).collect::<Result<Vec<_>>>()?
    } else {
        vec![Stream::new(sorted(reader, index, wanted)?)?]
    };
    let mut negated = negated.iter().map(|range| Ok((open(range)?, range.clone()))).collect::<Result<Vec<_>>>()?;
    let reader = reader.clone();
    Ok(items(move || {
        while let Some(posting) = next_document(&mut streams)? {
            let id = posting.id.as_str();
            for (stream, (term, end)) in &mut negated {
                stream.skip_to(id, || read(&reader, index, &([&term[..], &id_key(id)].concat(), end.clone())))?;
            }
            if negated.iter().all(|(stream, _)| stream.id() != Some(id)) {
                return Ok(Some(posting));
            }
        }
        Ok(None)
    }))
}

fn next_document(streams: &mut [Stream]) -> Result<Option<Posting>> {
    let first = streams.iter_mut().filter(|stream| stream.head.is_some()).min_by(|a, b| a.id().cmp(&b.id()));
    let Some(mut sum) = first.map(Stream::advance).transpose()?.flatten() else { return Ok(None) };
    for stream in streams {
        while stream.id() == Some(sum.id.as_str()) {
            sum.score += stream.advance()?.map_or(0.0, |posting| posting.score);
        }
    }
    Ok(Some(sum))
}

/// The last eight bytes.
fn score_bits(key: &[u8]) -> u64 {
    key.last_chunk().copied().map_or(0, u64::from_be_bytes)
}

fn read(reader: &Arc<Reader>, index: u64, (from, to): &KeyRange) -> Items<Posting> {
    let (entries, reader) = (reader.source.entries(index, from, to.as_deref(), Order::Ascending), reader.clone());
    Box::new(entries.map(move |entry| {
        let Entry { key, position, id } = entry?;
        let position = position.filter(|_| reader.scan.sort.uses_insertion);
        reader.count_key().map(|()| Posting { id, position, score: f64::from_bits(score_bits(&key)) })
    }))
}

fn sorted(reader: &Arc<Reader>, index: u64, ranges: &[KeyRange]) -> Result<Items<Posting>> {
    let mut sorter = Sorter::new(reader.memory(), None);
    let mut rank = Vec::new();
    for range in ranges {
        reader.charge(SEEK_COST)?;
        for posting in read(reader, index, range) {
            let posting = posting?;
            rank.clear();
            posting.push_rank(&mut rank);
            sorter.push(posting.id.as_bytes(), &rank)?;
        }
    }
    Ok(Box::new(sorter.finish()?.map(|record| {
        let record = record?;
        Ok(Posting::of_rank(record.key(), record.payload()))
    })))
}

/// Postings in id order.
struct Stream {
    head: Option<Posting>,
    rest: Items<Posting>,
}

impl Stream {
    fn new(mut rest: Items<Posting>) -> Result<Stream> {
        Ok(Stream { head: rest.next().transpose()?, rest })
    }

    fn id(&self) -> Option<&str> {
        self.head.as_ref().map(|posting| posting.id.as_str())
    }

    fn advance(&mut self) -> Result<Option<Posting>> {
        Ok(std::mem::replace(&mut self.head, self.rest.next().transpose()?))
    }

    /// Drops the postings before `id`. If there are many, it continues with those that `seek` returns.
    fn skip_to(&mut self, id: &str, seek: impl FnOnce() -> Items<Posting>) -> Result<()> {
        for _ in 0..SEEK_COST {
            if self.id().is_none_or(|next| next >= id) {
                return Ok(());
            }
            self.advance()?;
        }
        *self = Stream::new(seek())?;
        Ok(())
    }
}
