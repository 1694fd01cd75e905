//! Follows the inserts of a capped collection. A reader keeps only a position, which is valid on every node.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::Position;
use tokio::time::Instant;

use super::changes::Poller;
use crate::document::names::quote_truncated;
use crate::error::{CollectionFault, Error, Result};
use crate::query::Cursor;
use crate::query::logical::Scan;
use crate::service::activity::subject::Subject;
use crate::service::context::{Context, Namespace};
use crate::service::query::view::{self, Scope, View};
use crate::service::shared::{Service, internal};
use crate::state::Unread;

/// The longest wait for new documents in one request.
pub const MAX_WAIT: Duration = Duration::from_secs(30);
/// A batch ends with the document that reaches this size.
const BATCH_BYTES: usize = 1 << 20;

/// A point in the insertion order of one collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TailPosition {
    order: u64,
    after: u64,
}

impl fmt::Display for TailPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.order, self.after)
    }
}

impl TailPosition {
    pub fn parse(text: &str) -> Result<Self> {
        let parts = text.split_once('.');
        let position =
            parts.and_then(|(order, after)| Some(Self { order: order.parse().ok()?, after: after.parse().ok()? }));
        position.ok_or_else(|| {
            Error::bad_request(format!("after: {} is not the position of a response", quote_truncated(text)))
        })
    }
}

/// The documents after a position.
#[derive(Clone)]
pub struct TailBatch {
    /// Each with the position that follows it.
    pub documents: Vec<(TailPosition, Bytes)>,
    /// No other document up to here matches.
    pub through: TailPosition,
    /// Whether the collection has no documents at all.
    pub is_collection_empty: bool,
    /// The log index that the batch reflects.
    pub index: u64,
    rev: u64,
}

/// The reader of one collection with one filter.
pub struct Tail {
    namespace: Namespace,
    poller: Poller,
    /// The last batch, if it found nothing up to the end. It stays the result until the collection changes.
    at_end: Option<TailBatch>,
}

impl Tail {
    pub fn new(namespace: Namespace) -> Self {
        Tail { poller: Poller::new(Some(&namespace.0), Some(&namespace.1)), namespace, at_end: None }
    }

    /// Makes the next poll run its query, with the consistency of its request.
    pub fn refresh(&mut self) {
        self.at_end = None;
    }

    /// Returns the next documents of a scan in insertion order, up to its limit. Waits for the first one until `until`.
    ///
    /// # Errors
    /// `compacted` if unread documents were evicted; `not_found` if the collection is missing or was replaced.
    pub async fn poll(
        &mut self,
        service: &Service,
        context: &Context,
        scan: &Scan,
        mut after: Option<TailPosition>,
        until: Instant,
    ) -> Result<TailBatch> {
        if context.transaction.is_some() {
            return Err(CollectionFault::NotInTransaction.error("a collection cannot be tailed in a transaction"));
        }
        if scan.filter.has_search() {
            return Err(Error::bad_request("a collection cannot be tailed with $text or $near"));
        }

        let started = Instant::now();
        let mut empty = self.at_end.take().filter(|batch| Some(batch.through) == after && started < until);
        let batch = loop {
            if let Some(batch) = empty {
                match self.poller.wait(service, context, Position::after(batch.rev), until).await? {
                    Unread::Nothing { .. } => break batch,
                    Unread::Range { .. } => after = Some(batch.through),
                }
            }

            // Waiting for documents does not count against the limit on work.
            let mut context = context.clone();
            context.deadline.discount_idle(started.elapsed());
            let context = context.renewed(service);
            let scope =
                Scope { is_one_collection: true, ..Scope::parsed_in(scan.filter.model(), self.namespace.clone()) };
            let subject = Subject::Scan("find", scan.clone());
            let scan = scan.clone();
            let query = view::compute(service, &context, scope, subject, move |view, _| read(view, scan, after));

            let batch = query.boxed().await?.value;
            if !batch.documents.is_empty() || Instant::now() >= until {
                break batch;
            }
            empty = Some(batch);
        };

        self.at_end = (batch.documents.is_empty() && scan.limit != Some(0)).then(|| batch.clone());
        Ok(batch)
    }
}

fn read(view: &View, scan: Scan, from: Option<TailPosition>) -> Result<TailBatch> {
    let (name, source) = (scan.collection.clone(), view.database.source(&scan.collection));
    let order = match (source.capped_order(), from) {
        (Some(order), from) if from.is_none_or(|from| from.order == order.id.0) => order,
        (_, None) if source.exists() => {
            return Err(Error::bad_request(format!("{name} is not capped, so it cannot be tailed: watch it")));
        }
        (_, None) => return Err(Error::not_found(format!("there is no collection {name}"))),
        _ => {
            return Err(
                CollectionFault::TailDropped.error(format!("{name} was dropped or renamed while it was tailed"))
            );
        }
    };
    let retained = order.retained().map_err(internal)?;
    let after = from.map_or(retained.start - 1, |from| from.after);
    if after < retained.start - 1 {
        let message = format!(
            "{name} has evicted documents that were not read yet: start again, and read faster or raise its limits"
        );
        return Err(CollectionFault::TailOvertaken.error(message));
    }
    let (at, limit) = (|after| TailPosition { order: order.id.0, after }, scan.limit.unwrap_or(usize::MAX));
    let mut found = view.executor.scan(&Scan { after: Some(Cursor::at(after)), ..scan })?;
    let (mut documents, mut through, mut bytes) = (Vec::new(), at(after), 0);
    while documents.len() < limit && bytes < BATCH_BYTES {
        let Some(found) = found.next().transpose()? else {
            through = at(after.max(retained.end - 1));
            break;
        };
        through = at(order.position(&found.id).map_err(internal)?.unwrap_or(through.after));
        bytes += found.body.len();
        documents.push((through, found.body));
    }
    view.operation.add_returned(documents.len() as u64);
    let (index, rev) = (view.pin.index().unwrap_or(0), view.pin.rev());
    Ok(TailBatch { documents, through, is_collection_empty: source.count() == 0, index, rev })
}
