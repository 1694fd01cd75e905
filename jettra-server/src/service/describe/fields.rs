//! Counts the fields of documents, and their types.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

use jettra_client::wire::{FieldDescription, TypeFrequency};

use crate::document::Value;

const MAX_TOP_FIELDS: usize = 1_000;
const MAX_NESTED_FIELDS: usize = 2_000;
/// An object that is used as a map must not displace the fields of other objects.
const MAX_CHILDREN: usize = 200;
const MAX_DEPTH: usize = 20;
const MAX_PATH_BYTES: usize = 512;

/// The fields of the documents that were added.
#[derive(Default)]
pub(super) struct FieldTree {
    root: Field,
    totals: Totals,
}

#[derive(Default)]
struct Totals {
    documents: u64,
    nested_fields: usize,
    is_truncated: bool,
}

#[derive(Default)]
struct Field {
    path: String,
    /// The number of siblings that occurred earlier.
    position: usize,
    presence: DocumentCount,
    types: TypeCounts,
    element_types: TypeCounts,
    children: HashMap<String, Field>,
}

type TypeCounts = BTreeMap<&'static str, DocumentCount>;

/// Counts a document once, however often its arrays repeat a field.
#[derive(Default)]
struct DocumentCount {
    count: u64,
    last_document: u64,
}

impl DocumentCount {
    fn add(&mut self, document: u64) {
        debug_assert!(document >= self.last_document.max(1));
        self.count += u64::from(document != self.last_document);
        self.last_document = document;
    }
}

impl FieldTree {
    pub fn add(&mut self, document: Value<'_>) {
        self.totals.documents += 1;
        self.root.add_members(document, 0, &mut self.totals);
    }

    pub fn documents(&self) -> u64 {
        self.totals.documents
    }

    pub fn is_truncated(&self) -> bool {
        self.totals.is_truncated
    }

    /// The fields in depth-first order.
    pub fn into_fields(self) -> Vec<FieldDescription> {
        let mut fields = Vec::new();
        flatten(self.root.children, 0, &mut fields);
        fields
    }
}

impl Field {
    fn add_members(&mut self, object: Value<'_>, depth: usize, totals: &mut Totals) {
        for (name, value) in object.members() {
            let Some(child) = self.child(&name, depth, totals) else {
                totals.is_truncated = true;
                continue;
            };

            child.presence.add(totals.documents);
            child.types.entry(value.type_name()).or_default().add(totals.documents);
            child.add_members(value, depth + 1, totals);

            // Like a path in a filter, this does not enter an array within an array.
            for element in value.elements() {
                child.element_types.entry(element.type_name()).or_default().add(totals.documents);
                child.add_members(element, depth + 1, totals);
            }
        }
    }

    /// Finds or adds a child. Returns `None` if that would exceed a limit.
    fn child(&mut self, name: &str, depth: usize, totals: &mut Totals) -> Option<&mut Field> {
        if !self.children.contains_key(name) {
            let position = self.children.len();
            let is_full = match depth {
                0 => position == MAX_TOP_FIELDS,
                _ => position == MAX_CHILDREN || totals.nested_fields == MAX_NESTED_FIELDS,
            };
            if is_full || depth == MAX_DEPTH || self.path.len() + name.len() >= MAX_PATH_BYTES {
                return None;
            }

            let path = if depth == 0 { name.to_owned() } else { format!("{}.{name}", self.path) };
            totals.nested_fields += usize::from(depth > 0);
            self.children.insert(name.to_owned(), Field { path, position, ..Field::default() });
        }
        self.children.get_mut(name)
    }
}

fn flatten(children: HashMap<String, Field>, depth: u32, out: &mut Vec<FieldDescription>) {
    let mut children = Vec::from_iter(children);
    children.sort_by_key(|(_, field)| field.position);

    for (name, field) in children {
        let mut description = FieldDescription::default();
        description.path = field.path;
        description.name = name;
        description.depth = depth;
        description.count = field.presence.count;
        description.types = frequencies(field.types);
        description.element_types = frequencies(field.element_types);

        out.push(description);
        flatten(field.children, depth + 1, out);
    }
}

fn frequencies(types: TypeCounts) -> Vec<TypeFrequency> {
    let mut frequencies = Vec::new();
    for (name, documents) in types {
        let mut frequency = TypeFrequency::default();
        frequency.name = name.to_owned();
        frequency.count = documents.count;
        frequencies.push(frequency);
    }

    frequencies.sort_by_key(|frequency| Reverse(frequency.count));
    frequencies
}
