//! The sources that the names of one `SELECT` can refer to.

use std::ops::Range;
use std::sync::Arc;

use sqlparser::ast::Ident;

use crate::dialect::data_type::DataType;
use crate::dialect::select::{Derived, Source};
use crate::dialect::sql::term::Typed;
use crate::document::CollectionName;

pub(in crate::dialect::sql) struct Scope {
    /// By their places.
    pub sources: Vec<Named>,
    /// The places to which an unqualified field may belong. If it is empty, qualifiers are hidden too.
    pub visible: Range<usize>,
    pub merged: Vec<Merged>,
    /// The names of the collections in `FROM`, including those that are not bound yet.
    pub announced: Vec<String>,
}

/// A source, and its name in the statement.
#[derive(Clone)]
pub(in crate::dialect::sql) struct Named {
    pub name: String,
    pub source: Source,
    pub shape: Arc<Shape>,
}

/// The fields of the rows of a source or a query.
#[derive(Clone, Default)]
pub(in crate::dialect::sql) struct Shape {
    pub columns: Vec<TableColumn>,
    /// The rows also have the fields of documents of these collections, which no statement lists.
    pub collections: Vec<CollectionName>,
}

#[derive(Clone)]
pub(in crate::dialect::sql) struct TableColumn {
    pub name: String,
    /// The field of the row that has its value.
    pub key: String,
    pub data_type: DataType,
}

/// A column of the `SELECT` that is being bound.
pub(in crate::dialect::sql) struct NamedColumn {
    pub name: String,
    /// Whether its name is an alias.
    pub is_renamed: bool,
    pub value: Typed,
}

/// A column of `USING`, which stands for the columns of that name at some places.
#[derive(Clone)]
pub(in crate::dialect::sql) struct Merged {
    pub name: String,
    pub places: Range<usize>,
    pub value: Typed,
}

/// A table of `WITH`.
#[derive(Clone)]
pub(in crate::dialect::sql) struct CommonTable {
    pub name: String,
    pub shape: Arc<Shape>,
    pub definition: Definition,
}

#[derive(Clone)]
pub(in crate::dialect::sql) enum Definition {
    /// With the `SELECT`s and the levels of nesting that each use adds to the statement.
    Complete { table: Arc<Derived>, selects: usize, levels: usize },
    /// A recursive table inside its step.
    Working(usize),
    /// A recursive table where it may not refer to itself.
    Unavailable,
}

impl Default for Scope {
    fn default() -> Scope {
        Scope { sources: Vec::new(), visible: 0..usize::MAX, merged: Vec::new(), announced: Vec::new() }
    }
}

impl Scope {
    /// The place of the source that has this name.
    pub fn place_of(&self, name: &Ident) -> Option<usize> {
        position_of(self.sources.iter().map(|source| &*source.name), name).filter(|_| !self.visible.is_empty())
    }

    pub fn visible_sources(&self) -> impl Iterator<Item = (usize, &Named)> {
        self.sources.iter().enumerate().filter(|(place, _)| self.visible.contains(place))
    }

    pub fn has_column(&self, name: &Ident) -> bool {
        self.visible_sources().any(|(_, source)| source.shape.column(name).is_some())
    }

    pub fn collections(&self) -> impl Iterator<Item = CollectionName> {
        self.visible_sources().flat_map(|(_, source)| source.shape.collections.iter().cloned())
    }
}

impl Named {
    pub fn stored(collection: CollectionName) -> Named {
        let shape = Arc::new(Shape { columns: Vec::new(), collections: vec![collection.clone()] });
        Named { name: collection.to_string(), source: Source::Stored(collection), shape }
    }

    pub fn collection(&self) -> Option<&CollectionName> {
        if let Source::Stored(collection) = &self.source { Some(collection) } else { None }
    }
}

impl Shape {
    /// Whether a row may have other fields than the columns.
    pub fn is_open(&self) -> bool {
        !self.collections.is_empty()
    }

    /// The types of its columns.
    pub fn types(&self) -> Vec<DataType> {
        self.columns.iter().map(|column| column.data_type.clone()).collect()
    }

    /// If the shape is open, a name in another case may be a field, so it must match exactly.
    pub fn column(&self, name: &Ident) -> Option<&TableColumn> {
        let column = &self.columns[position_of(self.columns.iter().map(|column| &*column.name), name)?];
        (column.name == name.value || !self.is_open()).then_some(column)
    }
}

impl TableColumn {
    pub fn new(name: &str, data_type: DataType) -> TableColumn {
        TableColumn { name: name.to_owned(), key: name.to_owned(), data_type }
    }
}

impl NamedColumn {
    pub(super) fn reads_field(&self, name: &str) -> bool {
        self.value.scalar.has(&|part| part.field_name() == Some(name))
    }
}

/// Finds a name that the statement defines. Its case counts only if it is quoted, or if that decides between two.
pub(super) fn position_of<'n>(mut defined: impl Iterator<Item = &'n str> + Clone, name: &Ident) -> Option<usize> {
    let exact = defined.clone().position(|known| known == name.value);
    exact.or_else(|| defined.position(|known| name.quote_style.is_none() && known.eq_ignore_ascii_case(&name.value)))
}
