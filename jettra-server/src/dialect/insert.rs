//! How the rows of an `INSERT` become documents.

use bytes::Bytes;

use super::select::Select;
use crate::document::json::push_string;
use crate::document::{CollectionName, ValueModel};

/// `INSERT … SELECT` or `REPLACE … SELECT`.
#[derive(Debug, Clone)]
pub struct InsertSelect {
    pub collection: CollectionName,
    pub select: Box<Select>,
    /// Whether a document replaces one with the same `_id`.
    pub is_replacing: bool,
    /// `None` without a list of names: each row is then a document.
    pub(super) form: Option<Form>,
}

impl InsertSelect {
    /// The document for a row of the query.
    pub fn document(&self, row: Bytes, model: ValueModel) -> Bytes {
        let Some(form) = &self.form else { return row };
        let values: Vec<_> = model.value(&row).members().map(|(_, value)| Some(Box::from(value.bytes()))).collect();

        let mut document = Vec::with_capacity(row.len());
        form.write(&values, &mut document);
        document.into()
    }
}

/// The position of each column in a document. A path with dots creates nested objects.
#[derive(Debug, Clone, Default)]
pub(super) struct Form(Vec<(String, Part)>);

#[derive(Debug, Clone)]
enum Part {
    /// The value of the column with this index.
    Value(usize),
    Object(Form),
}

impl Form {
    /// Adds a column; false if its path overlaps an earlier one.
    pub fn add(&mut self, names: &mut dyn Iterator<Item = &str>, column: usize) -> bool {
        let mut names = names.peekable();
        let Some(name) = names.next() else { return false };
        let place = self.0.iter().position(|(known, _)| known == name);
        let is_last = names.peek().is_none();
        match place.and_then(|place| self.0.get_mut(place)) {
            Some((_, Part::Object(inside))) if !is_last => inside.add(&mut names, column),
            Some(_) => false,
            None if is_last => {
                self.0.push((name.to_owned(), Part::Value(column)));
                true
            }
            None => {
                let mut inside = Form(Vec::new());
                let is_added = inside.add(&mut names, column);
                self.0.push((name.to_owned(), Part::Object(inside)));
                is_added
            }
        }
    }

    pub fn write(&self, values: &[Option<Box<[u8]>>], out: &mut Vec<u8>) {
        out.push(b'{');
        for (n, (name, part)) in self.0.iter().enumerate() {
            if n > 0 {
                out.push(b',');
            }
            push_string(out, name);
            out.push(b':');
            match part {
                Part::Value(column) => {
                    out.extend_from_slice(values.get(*column).and_then(Option::as_deref).unwrap_or(b"null"))
                }
                Part::Object(inside) => inside.write(values, out),
            }
        }
        out.push(b'}');
    }
}
