//! The query shape of a command. It is derived only after a conflict or a wait, so other commands do not pay for it.

use jettra_client::wire::QueryShape;

use super::retries::Loss;
use crate::document::{Filter, ValueModel};
use crate::service::activity::subject::Description;
use crate::state::{Op, Write};

const BY_ID: &str = "{_id: ?}";
const UNKNOWN: &str = "{…}";
/// The filters of a transaction that are examined.
const MAX_FILTERS: usize = 8;
/// A longer filter is not parsed again.
const MAX_FILTER_BYTES: usize = 16 << 10;

/// The shape of a command's first write.
pub fn of_command(op: &Op) -> Option<QueryShape> {
    let by_id = |write: &Write| shape(write.db.as_str(), write.col.as_str(), "write", BY_ID.to_owned());

    match op {
        Op::Write(write) => Some(by_id(write)),
        Op::Batch(writes) | Op::UnorderedBatch(writes) | Op::InsertSlice { writes, .. } | Op::Amend { writes, .. } => {
            writes.first().map(by_id)
        }
        Op::Load { db, col, .. } => Some(shape(db.as_str(), col.as_str(), "write", BY_ID.to_owned())),
        Op::Modify(modify) => {
            let kind = if modify.update.is_some() { "update" } else { "delete" };
            Some(shape(modify.db.as_str(), modify.col.as_str(), kind, redacted(&modify.filter, modify.model)))
        }
        Op::Sequence { commands, .. } => of_command(&commands.first()?.op),
        Op::Commit { writes, .. } => {
            let Write { db, col, action, .. } = writes.first()?;
            let target = Loss { db: db.to_string(), col: col.to_string(), id: Some(action.id().to_string()) };
            Some(of_commit(op, &target))
        }
        _ => None,
    }
}

/// The filters with which a transaction read the collection of `loss`.
pub(super) fn of_commit(commit: &Op, loss: &Loss) -> QueryShape {
    let mut filters = Vec::new();
    if let Op::Commit { reads, .. } = commit
        && let Some(read) = reads.iter().find(|read| read.db.as_str() == loss.db && read.col.as_str() == loss.col)
    {
        let model = read.seen.model.unwrap_or(ValueModel::Json);
        let queries = read.seen.queries.iter().take(MAX_FILTERS);
        filters.extend(queries.map(|query| redacted(query.filter.json.as_bytes(), model)));
    }

    filters.sort_unstable();
    filters.dedup();
    if filters.is_empty() {
        filters.push(if loss.id.is_some() { BY_ID } else { UNKNOWN }.to_owned());
    }
    shape(&loss.db, &loss.col, "transaction", filters.join("; "))
}

fn redacted(filter: &[u8], model: ValueModel) -> String {
    if filter.len() <= MAX_FILTER_BYTES
        && let Ok(filter) = Filter::parse(filter, model)
    {
        return filter.redacted();
    }
    UNKNOWN.to_owned()
}

fn shape(db: &str, col: &str, kind: &'static str, filter: String) -> QueryShape {
    Description::new(kind, col, filter, None).in_database(db)
}
