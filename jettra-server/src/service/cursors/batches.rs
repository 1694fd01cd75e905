//! Cursors for clients without a connection to one node: each batch is a JSON array, with a token for the next one.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::{FirstBatch, Query, advance, start};
use crate::document::ValueModel;
use crate::document::value::compose::ArrayWriter;
use crate::error::Result;
use crate::service::activity::subject::Subject;
use crate::service::context::Context;
use crate::service::query::rows::QueryResult;
use crate::service::query::view::Scope;
use crate::service::shared::Service;
use crate::service::stream::Output;

/// A batch takes no more rows this long after its first one, so that the matches of a slow scan arrive as it proceeds.
const MAX_BATCH_DELAY: Duration = Duration::from_millis(250);

/// Identifies the next batch of a cursor in the cluster.
#[derive(Debug, Clone, Copy)]
pub struct Token {
    /// The Raft id of the node that has the cursor.
    pub node: u64,
    pub cursor: i64,
    /// The number of earlier batches. It keeps a retry from skipping a batch whose response was lost.
    batch: u64,
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.node, self.cursor, self.batch)
    }
}

impl FromStr for Token {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.splitn(3, '-');
        let mut part = || parts.next().unwrap_or_default();
        Ok(Token { node: part().parse()?, cursor: part().parse()?, batch: part().parse()? })
    }
}

/// Starts a query and returns up to `size` rows. The result's `next` is the [`Token`] for the others.
pub(in crate::service) async fn first(
    service: &Service,
    context: &Context,
    scope: Scope,
    subject: Subject,
    plan: super::Planner,
    size: usize,
) -> Result<QueryResult<Output>> {
    let node = service.cluster.consensus()?.id();
    let query = Query { scope, subject, plan, max_batch_delay: Some(MAX_BATCH_DELAY) };

    let mut json = Vec::new();
    let mut array = ArrayWriter::new(&mut json);
    let sink = &mut |row: &[u8], _: ValueModel| push(&mut array, row);
    let started = start(service, context, query, FirstBatch { size, is_single_batch: false, sink }).await?;
    array.end();

    let next = started.value.map(|cursor| Token { node, cursor, batch: 1 }.to_string());
    Ok(QueryResult { value: Output::Complete(json.into()), position: started.position, next })
}

/// Returns up to `size` more rows of a cursor on this node.
///
/// # Errors
/// As [`more`](super::more); `not_found` if the batch has already been returned.
pub async fn next(service: &Service, context: &Context, token: Token, size: usize) -> Result<QueryResult<Output>> {
    service.cluster.local.check_not_fenced()?;

    let mut json = Vec::new();
    let mut array = ArrayWriter::new(&mut json);
    let sink = &mut |row: &[u8], _: ValueModel| push(&mut array, row);
    let open = advance(service, context, token.cursor, Some(token.batch), size, sink).await?;
    array.end();

    let next = open.map(|_| Token { batch: token.batch + 1, ..token }.to_string());
    Ok(QueryResult { value: Output::Complete(json.into()), position: None, next })
}

fn push(array: &mut ArrayWriter<'_>, row: &[u8]) -> Result<bool> {
    array.push(row);
    Ok(true)
}
