//! `$redact`: an expression keeps, removes or descends into each object of a document.

use std::sync::Arc;

use super::row::{Row, Rows};
use crate::document::Value;
use crate::document::expression::Expression;
use crate::document::filter::quoted;
use crate::document::projection::metadata;
use crate::document::value::Kind;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::error::{Error, Result};
use crate::query::memory::Reservation;

pub(super) fn run(expression: Arc<Expression>, input: Rows, memory: Reservation) -> Rows {
    let redact = move |row: Row| {
        let document = metadata::without(row.document());
        let root = expression.model().value(&document);
        let visible = Redaction { expression: &expression, root, memory: &memory }.visible(root)?;
        Ok(visible.map(|json| match metadata::of(row.document()) {
            Some(values) => Row::Document(metadata::attach(json.into(), values)),
            None => Row::Document(json.into()),
        }))
    };
    Box::new(input.filter_map(move |row| row.and_then(&redact).transpose()))
}

struct Redaction<'a> {
    expression: &'a Expression,
    root: Value<'a>,
    memory: &'a Reservation,
}

impl Redaction<'_> {
    /// The part of a value that remains. Recursion is limited by the depth of documents.
    fn visible(&self, value: Value<'_>) -> Result<Option<Vec<u8>>> {
        let mut out = Vec::new();
        match value.kind() {
            Kind::Object => return self.visible_object(value),
            Kind::Array => {
                let mut array = ArrayWriter::new(&mut out);
                for element in value.elements() {
                    self.visible(element)?.into_iter().for_each(|json| array.push(&json));
                }
                array.end();
            }
            _ => out.extend_from_slice(&value),
        }
        Ok(Some(out))
    }

    fn visible_object(&self, value: Value<'_>) -> Result<Option<Vec<u8>>> {
        self.memory.budget().step()?;
        match self.expression.evaluate_nested(&value, &self.root)?.as_deref().unwrap_or(b"null") {
            br#""keep""# => Ok(Some(value.to_vec())),
            br#""prune""# => Ok(None),
            br#""descend""# => {
                let mut out = Vec::new();
                let mut object = ObjectWriter::new(&mut out);
                for (name, member) in value.members() {
                    self.visible(member)?.into_iter().for_each(|json| object.key(&name).extend(json));
                }
                object.end();
                Ok(Some(out))
            }
            other => Err(Error::bad_request(format!(
                "$redact must yield $$KEEP, $$PRUNE or $$DESCEND, not {}",
                quoted(other)
            ))
            .with_location(self.memory.consumer().name())),
        }
    }
}
