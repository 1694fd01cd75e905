//! Varies the document of a case, so that its operator meets every type and many edge cases in each position.
//!
//! All digests depend on this module and on `operands.ndjson`. To cover another value, add a case.

use crate::document::value::compose::ObjectWriter;
use crate::document::{Value, ValueModel, json};

const OPERANDS: &str = include_str!("../../../tests/golden/operands.ndjson");
/// The first two fields of a document also take every pair of this many operands.
const PAIRED: usize = 8;

pub struct Operands {
    pub model: ValueModel,
    values: Vec<Vec<u8>>,
}

impl Operands {
    pub fn new(model: ValueModel) -> Operands {
        let values = OPERANDS.lines().map(|line| json::compact(line.as_bytes(), model).expect(line).into_owned());
        Operands { model, values: values.collect() }
    }

    /// The example, and then its variations. A field whose name begins with `_` does not vary.
    pub fn documents(&self, example: &str) -> Vec<Vec<u8>> {
        let example = json::compact(example.as_bytes(), self.model).expect(example);
        let example = self.model.value(&example);
        let names: Vec<_> = example.members().map(|(name, _)| name).filter(|name| !name.starts_with('_')).collect();
        let mut documents = vec![example.to_vec()];

        for name in &names {
            documents.push(replace(example, name, None));
            documents.extend(self.values.iter().map(|value| replace(example, name, Some(value))));
        }

        if let [first, second, ..] = &names[..] {
            let paired = &self.values[..PAIRED];
            for value in paired {
                let document = replace(example, first, Some(value));
                documents.extend(paired.iter().map(|value| replace(self.model.value(&document), second, Some(value))));
            }
        }
        documents
    }
}

/// The document with another value for a field, or without the field.
fn replace(document: Value<'_>, field: &str, new: Option<&[u8]>) -> Vec<u8> {
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);

    for (name, old) in document.members() {
        if let Some(value) = if name == field { new } else { Some(old.bytes()) } {
            object.key(&name).extend_from_slice(value);
        }
    }
    object.end();
    out
}
