//! Joins: for each row so far, the documents of another collection that go with it.

use std::collections::HashMap;

use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use super::{Row, Rows, Source};
use crate::dialect::scalar::Scalar;
use crate::document::filter::{Condition, Filter, Operand, Test};
use crate::document::path::Path;
use crate::document::sort::Sort;
use crate::document::{Value, numeric_id};
use crate::error::Result;
use crate::query::collections::Documents;
use crate::query::{Budget, Collections};

/// So many rows look their partners up by an index. Who has more reads the other collection once, where it fits into
/// memory.
const LOOKUPS: usize = 1_000;
/// Bytes that a document takes in memory beside its own.
const OVERHEAD: usize = 64;

/// How a collection is joined to the rows before it.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Join {
    /// Whether a row without partner stays (`LEFT JOIN`).
    pub keeps_all: bool,
    /// The field of the new collection …
    pub field: Path,
    /// … that equals this, worked out of the row so far.
    pub value: Scalar,
    /// Whether `value` is an `_id`, so that a number in `field` stands for its text.
    pub is_value_id: bool,
    /// All that `ON` asks for.
    pub condition: Scalar,
}

impl Join {
    /// The rows, longer by one document each.
    pub fn rows<'a>(
        &'a self,
        rows: Rows<'a>,
        source: &'a Source,
        collections: &'a dyn Collections,
        budget: &'a Budget<'a>,
    ) -> Result<Rows<'a>> {
        let partners = Partners::new(self, source, collections, budget)?;
        let mut joined = Joined { join: self, rows, partners, budget, current: None };
        Ok(Box::new(std::iter::from_fn(move || joined.next_row().transpose())))
    }

    /// Whether an index finds the partners of a row.
    pub fn is_indexed(&self, source: &Source, collections: &dyn Collections) -> Result<bool> {
        // Which value it is makes no difference to an index.
        let any = lookup(self, source, source.filter.model().value(b"0"));
        Ok(self.field.is_id()
            || collections.access(source.collection.as_str(), &any, &Sort::by_id(source.filter.model()))?.is_narrowed)
    }
}

struct Joined<'a> {
    join: &'a Join,
    rows: Rows<'a>,
    partners: Partners<'a>,
    budget: &'a Budget<'a>,
    current: Option<Current<'a>>,
}

/// A row whose partners are being looked at.
struct Current<'a> {
    row: Row,
    partners: Documents<'a>,
    has_partner: bool,
}

impl Joined<'_> {
    fn next_row(&mut self) -> Result<Option<Row>> {
        loop {
            let mut current = match self.current.take() {
                Some(current) => current,
                None => {
                    let Some(row) = self.rows.next().transpose()? else { return Ok(None) };
                    Current { partners: self.partners.of(&row)?, row, has_partner: false }
                }
            };
            match current.partners.next().transpose()? {
                Some(partner) => {
                    self.budget.step()?;
                    let row: Row = current.row.iter().cloned().chain([partner]).collect();
                    let fits = self.join.condition.is_true(&row, self.partners.source.filter.model())?;
                    current.has_partner |= fits;
                    self.current = Some(current);
                    if fits {
                        return Ok(Some(row));
                    }
                }
                None if self.join.keeps_all && !current.has_partner => {
                    current.row.push(Bytes::new());
                    return Ok(Some(current.row));
                }
                None => {}
            }
        }
    }
}

/// Finds the documents whose field equals a value.
struct Partners<'a> {
    join: &'a Join,
    source: &'a Source,
    collections: &'a dyn Collections,
    budget: &'a Budget<'a>,
    /// Whether an index finds them.
    is_indexed: bool,
    /// Rows that may still use it before the collection is read as a whole.
    lookups: usize,
    /// All documents, by the sortable bytes of the field's value.
    kept: Option<HashMap<Vec<u8>, Vec<Bytes>>>,
}

impl<'a> Partners<'a> {
    fn new(
        join: &'a Join,
        source: &'a Source,
        collections: &'a dyn Collections,
        budget: &'a Budget<'a>,
    ) -> Result<Self> {
        let is_indexed = join.is_indexed(source, collections)?;
        let lookups = if is_indexed { LOOKUPS } else { 0 };
        Ok(Partners { join, source, collections, budget, is_indexed, lookups, kept: None })
    }

    fn of(&mut self, row: &Row) -> Result<Documents<'a>> {
        let model = self.source.filter.model();
        let Some(value) = self.join.value.value(row, model)? else { return Ok(Box::new(std::iter::empty())) };
        if self.kept.is_none() && self.lookups == 0 {
            match self.keep() {
                // Then all rows use the index.
                Err(error) if self.is_indexed && error.code() == ErrorCode::TooLarge => self.lookups = usize::MAX,
                kept => self.kept = Some(kept?),
            }
        }
        if let Some(kept) = &self.kept {
            let partners = kept.get(&model.value(&value).order_key()).cloned().unwrap_or_default();
            return Ok(Box::new(partners.into_iter().map(Ok)));
        }
        self.lookups -= 1;
        let filter = lookup(self.join, self.source, model.value(&value));
        self.collections.find(self.source.collection.as_str(), &filter, &Sort::by_id(model), self.budget)
    }

    /// Reads the collection as a whole. What does not fit takes nothing from the budget.
    fn keep(&self) -> Result<HashMap<Vec<u8>, Vec<Bytes>>> {
        let model = self.source.filter.model();
        let mut kept: HashMap<Vec<u8>, Vec<Bytes>> = HashMap::new();
        let (name, mut taken) = (self.source.collection.as_str(), 0);
        let mut read = || {
            for document in self.collections.find(name, &self.source.filter, &Sort::by_id(model), self.budget)? {
                let document = document?;
                let Some(value) = self.join.field.value(model.value(&document)) else { continue };
                let key = if self.join.is_value_id {
                    model.value(&numeric_id::of(value)).order_key()
                } else {
                    value.order_key()
                };
                let bytes = document.len() + key.len() + OVERHEAD;
                self.budget
                    .take(bytes, || format!("JOIN {name} ON {}, which has no usable index,", self.join.field))?;
                taken += bytes;
                kept.entry(key).or_default().push(document);
            }
            Ok(())
        };
        match read() {
            Ok(()) => Ok(kept),
            Err(error) => {
                self.budget.give_back(taken);
                Err(error)
            }
        }
    }
}

/// What passes for one value; `ON` itself looks at it again.
fn lookup(join: &Join, source: &Source, value: Value<'_>) -> Filter {
    let condition = match numeric_id::number(value).filter(|_| join.is_value_id) {
        Some(number) => Condition::In(vec![Operand::new(number), Operand::new(value)]),
        None => Condition::Equal(Operand::new(value)),
    };
    let is_equal = Test::At(join.field.clone(), condition);
    if source.filter.is_all() {
        Filter::new(is_equal, value.model())
    } else {
        Filter::new(Test::All(vec![is_equal, source.filter.test.clone()]), value.model())
    }
}
