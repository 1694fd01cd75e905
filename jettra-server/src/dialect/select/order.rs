//! `ORDER BY`. A field is put in order as `sort=` does it, so that indexes give it: an array counts by its least
//! element, or, descending, by its greatest. But what is missing and null are both NULL here.

use std::collections::BinaryHeap;

use bytes::Bytes;

use super::{Row, Rows};
use crate::dialect::scalar::Scalar;
use crate::document::ValueModel;
use crate::document::order_key;
use crate::document::sort::{self, Sort, SortPart};
use crate::error::Result;
use crate::query::Budget;

/// Bytes that a row takes in memory beside its own and those of its key.
const OVERHEAD: usize = 96;

/// Rows, each with the bytes that put it in order.
pub(super) type Keyed<'a> = Box<dyn Iterator<Item = Result<(Vec<u8>, Bytes)>> + 'a>;

/// One part of an order.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Order {
    pub by: Scalar,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

/// Bytes that sort as `order` says.
pub(super) fn key(order: &[Order], row: &[Bytes], model: ValueModel) -> Result<Vec<u8>> {
    let mut key = Vec::new();
    for part in order {
        match &part.by {
            Scalar::Field { place, path } => {
                let document = row.get(*place).map(|document| &**document).unwrap_or_default();
                part.push(sort::extreme(path, model.value(document), part.is_descending).as_deref(), &mut key, model);
            }
            scalar => part.push(scalar.value(row, model)?.as_deref(), &mut key, model),
        }
    }
    Ok(key)
}

impl Order {
    fn push(&self, value: Option<&[u8]>, key: &mut Vec<u8>, model: ValueModel) {
        let value = value.filter(|value| *value != b"null");
        key.push(u8::from(value.is_none() != self.has_nulls_first));
        order_key::push(key, value, self.is_descending, model);
    }
}

/// The order as one of the first collection's documents, where it is one that an index may give.
pub(super) fn as_sort(order: &[Order], model: ValueModel) -> Option<Sort> {
    let mut parts: Vec<SortPart> = Vec::with_capacity(order.len());
    for part in order {
        // By itself, NULL is the least.
        match &part.by {
            Scalar::Field { place: 0, path } if part.has_nulls_first != part.is_descending => {
                if !parts.iter().any(|other| other.path == *path) {
                    parts.push(SortPart { path: path.clone(), is_descending: part.is_descending });
                }
            }
            _ => return None,
        }
    }
    (parts.len() <= sort::MOST).then_some(Sort::new(parts, model))
}

/// A row that waits for its turn: its key, which one it was, and itself.
type Waiting = (Vec<u8>, usize, Bytes);

fn size((key, _, row): &Waiting) -> usize {
    key.len() + row.len() + OVERHEAD
}

/// Puts rows in order; where only the first `most` are wanted, no more are kept.
pub(super) fn sorted<'a>(
    rows: impl Iterator<Item = Result<(Vec<u8>, Bytes)>>,
    most: Option<usize>,
    budget: &'a Budget<'a>,
    what: &'static str,
) -> Result<Box<dyn Iterator<Item = Bytes> + 'a>> {
    let mut kept = BinaryHeap::new();
    for (number, row) in rows.enumerate() {
        let (key, row) = row?;
        let row = (key, number, row);
        if most == Some(kept.len()) && kept.peek().is_none_or(|last| *last < row) {
            continue;
        }
        budget.take(size(&row), || what.to_owned())?;
        kept.push(row);
        if most.is_some_and(|most| kept.len() > most) {
            budget.give_back(kept.pop().as_ref().map_or(0, size));
        }
    }
    Ok(Box::new(kept.into_sorted_vec().into_iter().map(|row| {
        budget.give_back(size(&row));
        row.2
    })))
}

/// Rows of one document that come in the order of `sort`, where what is missing comes before null, with both as one.
/// Those change places that have NULL in the same field before the last one and are equal before it; they are kept in
/// memory together, the first `most` of them. (Of an order by one field nothing would change but among equals.)
pub(super) fn with_equal_nulls<'a>(
    rows: Rows<'a>,
    sort: Sort,
    most: Option<usize>,
    budget: &'a Budget<'a>,
) -> Rows<'a> {
    let model = sort.model();
    let order: Vec<Order> = sort.parts.into_iter().map(of_part).collect();
    let mut rows = rows.peekable();
    let mut together: Box<dyn Iterator<Item = Bytes> + 'a> = Box::new(std::iter::empty());
    let mut next = move || {
        if let Some(document) = together.next() {
            return Ok(Some(vec![document]));
        }
        let Some(first) = rows.next().transpose()? else { return Ok(None) };
        let Some(beginning) = up_to_null(&order, &first, model) else { return Ok(Some(first)) };
        let belongs = |next: &Result<Row>| {
            next.as_ref().is_ok_and(|next| up_to_null(&order, next, model).as_ref() == Some(&beginning))
        };
        let others = std::iter::from_fn(|| rows.next_if(belongs));
        let keyed = std::iter::once(Ok(first)).chain(others).map(|row| {
            let row = row?;
            Ok((key(&order, &row, model)?, row.into_iter().next().unwrap_or_default()))
        });
        together = sorted(keyed, most, budget, "ORDER BY without LIMIT, for the rows whose key is NULL,")?;
        Ok(together.next().map(|document| vec![document]))
    };
    Box::new(std::iter::from_fn(move || next().transpose()))
}

fn of_part(part: SortPart) -> Order {
    Order {
        by: Scalar::Field { place: 0, path: part.path },
        is_descending: part.is_descending,
        has_nulls_first: !part.is_descending,
    }
}

/// The key of a row up to the first NULL before the last part; `None` where there is none.
fn up_to_null(order: &[Order], row: &Row, model: ValueModel) -> Option<Vec<u8>> {
    let document = row.first()?;
    let (_, before_last) = order.split_last()?;
    let is_null = |part: &Order| match &part.by {
        Scalar::Field { path, .. } => {
            sort::extreme(path, model.value(document), part.is_descending).is_none_or(|value| value == b"null")
        }
        _ => false,
    };
    let at = before_last.iter().position(is_null)?;
    key(order.get(..=at)?, row, model).ok()
}
