//! A plan and what running it took, for people.

use std::time::Duration;

use super::advice::{AdvisedKeys, is_wasteful};
use super::exec::scan::{Find, Results};
use super::exec::{Executor, is_indexed};
use super::logical::Join;
use super::optimize::access::{Access, IndexAccess};
use super::optimize::bounds::Range;
use crate::document::filter::Filter;
use crate::document::json::push_string;
use crate::error::Result;
use crate::storage::Order;

/// Runs a query to its end and tells, as a JSON object, how it was done.
///
/// # Errors
/// Those of the query.
pub fn explain(
    mut results: Results,
    find: &Find<'_>,
    revision: u64,
    took: impl FnOnce() -> Duration,
) -> Result<Vec<u8>> {
    let mut returned = 0u64;
    for found in &mut results {
        found?;
        returned += 1;
    }
    let (keys, documents) = results.figures.examined();
    let plan = &results.plan;
    let mut out = b"{\"plan\":".to_vec();
    stages(&plan.access, find.filter, &mut out);
    out.extend_from_slice(b",\"candidates\":[");
    for (n, candidate) in plan.candidates.iter().enumerate() {
        out.extend_from_slice(if n > 0 { b",{\"index\":" } else { b"{\"index\":" });
        push_string(&mut out, &candidate.index);
        out.extend_from_slice(format!(",\"taken\":{},\"why\":", candidate.taken).as_bytes());
        push_string(&mut out, &candidate.why);
        out.push(b'}');
    }
    let ms = took().as_micros() as f64 / 1_000.0;
    let sorts = !plan.is_in_order && !find.sort.is_by_id();
    let figures = format!(
        "],\"keysExamined\":{keys},\"documentsExamined\":{documents},\"returned\":{returned},\"sortInMemory\":{sorts},\"ms\":{ms},\"revision\":{revision}"
    );
    out.extend_from_slice(figures.as_bytes());
    if is_wasteful(documents, returned)
        && let Some(paths) = advised(find)
    {
        out.extend_from_slice(b",\"advice\":");
        push_string(
            &mut out,
            &format!("an index on ({paths}) would examine {returned} documents instead of {documents}"),
        );
    }
    out.push(b'}');
    Ok(out)
}

/// Adds to a report how each join finds its documents: by an `index`, or by one `scan` of the collection.
///
/// # Errors
/// Those of planning a scan.
pub fn with_joins(mut report: Vec<u8>, joins: &[Join], executor: &Executor) -> Result<Vec<u8>> {
    let describe = |join: &Join| {
        let access = if is_indexed(join, executor)? { "index" } else { "scan" };
        Ok(serde_json::json!({ "collection": join.collection.as_str(), "field": join.field.text(), "access": access }))
    };
    if !joins.is_empty() {
        report.pop();
        report.extend(
            format!(",\"joins\":{}}}", joins.iter().map(describe).collect::<Result<serde_json::Value>>()?).bytes(),
        );
    }
    Ok(report)
}

fn stages(access: &Access, filter: &Filter, out: &mut Vec<u8>) {
    let filter = if let Access::Index(access) = access { &*access.rest } else { filter };
    if !filter.is_all() {
        out.extend_from_slice(b"{\"stage\":\"fetch\",\"filter\":");
        out.extend_from_slice(&filter.to_json());
        out.extend_from_slice(b",\"input\":");
    }
    input(access, out);
    if !filter.is_all() {
        out.push(b'}');
    }
}

fn input(access: &Access, out: &mut Vec<u8>) {
    match access {
        Access::Documents { ids, order } => {
            let is_all =
                ids.iter().all(|range| matches!(range, (std::ops::Bound::Unbounded, std::ops::Bound::Unbounded)));
            let stage = if is_all { "scan" } else { "index" };
            out.extend_from_slice(
                format!("{{\"stage\":\"{stage}\",\"index\":\"_id\",\"direction\":\"{}\"}}", direction(*order))
                    .as_bytes(),
            );
        }
        Access::Index(access) => index(access, out),
        Access::Union(parts) => {
            out.extend_from_slice(b"{\"stage\":\"union\",\"inputs\":[");
            for (n, part) in parts.iter().enumerate() {
                if n > 0 {
                    out.push(b',');
                }
                input(part, out);
            }
            out.extend_from_slice(b"]}");
        }
    }
}

fn index(access: &IndexAccess, out: &mut Vec<u8>) {
    out.extend_from_slice(b"{\"stage\":\"index\",\"index\":");
    push_string(out, &access.index.definition.name);
    out.extend_from_slice(format!(",\"direction\":\"{}\"", direction(access.order)).as_bytes());
    match &access.bounds[..] {
        [] => {}
        [(_, ranges)] if ranges.len() == 1 => {
            out.extend_from_slice(b",\"range\":");
            ranges.iter().for_each(|range| shown(range, out));
        }
        bounds => {
            out.extend_from_slice(b",\"ranges\":{");
            for (n, (part, ranges)) in bounds.iter().enumerate() {
                if n > 0 {
                    out.push(b',');
                }
                push_string(out, part.path.text());
                out.extend_from_slice(b":[");
                for (m, range) in ranges.iter().take(RANGES).enumerate() {
                    if m > 0 {
                        out.push(b',');
                    }
                    shown(range, out);
                }
                out.push(b']');
            }
            out.push(b'}');
        }
    }
    out.push(b'}');
}

/// Ranges of one path that are shown.
const RANGES: usize = 20;

fn shown(range: &Range, out: &mut Vec<u8>) {
    out.push(b'[');
    push_string(out, &range.shown[0]);
    out.push(b',');
    push_string(out, &range.shown[1]);
    out.push(b']');
}

fn direction(order: Order) -> &'static str {
    match order {
        Order::Ascending => "forward",
        Order::Descending => "backward",
    }
}

/// The paths of an index that would serve a query: those with given values, then the order, then ranges.
fn advised(find: &Find<'_>) -> Option<String> {
    let name = |(path, _): (String, i8)| if path.contains('.') { format!("{path:?}") } else { path };
    Some(AdvisedKeys::of(find.filter, find.sort)?.keys.into_iter().map(name).collect::<Vec<_>>().join(", "))
}
