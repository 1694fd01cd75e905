//! Queries inside each other: their limits, and the values that pass into them.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use sqlparser::ast::TableAliasColumnDef;

use super::binder::Binder;
use super::scope::Shape;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Column, Derived, Output, Query};
use crate::document::names::shown;
use crate::document::path::Path;
use crate::error::Result;
use crate::query::logical::unused_name;

/// The `SELECT`s of one statement, counting those in `WITH` at each use.
const MAX_SELECTS: usize = 1_000;
/// Queries inside each other, including those that are reached through `WITH`.
const MAX_LEVELS: usize = 64;

/// A query and the fields of its rows.
pub(super) struct Bound {
    pub query: Query,
    pub shape: Shape,
}

impl Bound {
    /// Makes the query write each column under its key.
    pub fn apply_keys(&mut self) {
        debug_assert!(!self.shape.is_open());
        self.query.for_each_block(&mut |block| {
            let Output::Columns(columns) = &mut block.output else { return };
            for (column, known) in columns.iter_mut().zip(&self.shape.columns) {
                if let Column::Named(name, _) = column {
                    name.clone_from(&known.key);
                }
            }
        });
    }
}

impl Binder<'_> {
    /// The number of enclosing queries.
    pub fn level(&self) -> usize {
        self.shared.enclosing.len()
    }

    /// Adds queries to the statement that reach this many levels below the current one.
    pub fn count_queries(&mut self, selects: usize, levels: usize) -> Result<()> {
        self.shared.selects += selects;
        self.shared.deepest_level = self.shared.deepest_level.max(self.level() + levels);

        if self.shared.selects > MAX_SELECTS {
            return Err(self.error(format!(
                "the statement has more than {MAX_SELECTS} SELECTs, counting those in WITH at each use"
            )));
        }
        if self.shared.deepest_level > MAX_LEVELS {
            return Err(self.error(format!("queries nest deeper than {MAX_LEVELS} levels, counting those in WITH")));
        }
        Ok(())
    }

    /// Binds something that sees only the sources at these places.
    pub fn seeing<T>(&mut self, places: Range<usize>, inside: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let before = std::mem::replace(&mut self.scope.visible, places);
        let result = inside(self);
        self.scope.visible = before;
        result
    }

    /// The parameter for a value of the enclosing query at `level`.
    pub fn capture(&mut self, level: usize, value: Scalar) -> Scalar {
        let is_id = value.is_id();
        let capture = Some((level, value));
        let captures = &mut self.shared.captures;
        let number = captures.iter().position(|known| *known == capture).unwrap_or_else(|| {
            captures.push(capture);
            captures.len() - 1
        });

        self.free.insert(number);
        Scalar::Outer { number, is_id }
    }

    /// A number that no other parameter or working table has.
    pub fn new_parameter(&mut self) -> usize {
        self.shared.captures.push(None);
        self.shared.captures.len() - 1
    }

    /// The values for the parameters of a nested query. Those from further out become parameters of this query too.
    pub fn arguments(&mut self, parameters: &[usize]) -> Vec<Scalar> {
        let mut arguments = Vec::new();
        for &number in parameters {
            arguments.push(match &self.shared.captures[number] {
                Some((level, value)) if *level == self.level() => value.clone(),
                _ => {
                    self.free.insert(number);
                    Scalar::Outer { number, is_id: false }
                }
            });
        }
        arguments
    }

    /// Binds a query in a scope of its own, as a table that another query reads.
    pub fn derive(&mut self, inside: impl FnOnce(&mut Self) -> Result<Bound>) -> Result<(Arc<Derived>, Shape)> {
        let (mut bound, parameters) = self.nested(inside)?;
        self.assign_keys(&mut bound);
        Ok((Arc::new(Derived { query: bound.query, parameters, uses: AtomicUsize::new(0) }), bound.shape))
    }

    /// Gives each column a key that is a path of one name, and that is `_id` only for an id. Repeating it changes nothing.
    pub fn assign_keys(&self, bound: &mut Bound) {
        if bound.shape.is_open() {
            return;
        }

        let columns = &mut bound.shape.columns;
        let id = columns.iter().position(|column| column.is_id);
        for position in 0..columns.len() {
            let name = &columns[position].name;
            // A default name can contain a value, and keys appear in the redacted statement.
            let is_word = !name.starts_with(char::is_numeric) && name.chars().all(|c| c.is_alphanumeric() || c == '_');
            let is_usable = is_word && Path::parse(name, self.model).is_ok_and(|path| !path.is_id());
            let key = match id == Some(position) {
                true => "_id".to_owned(),
                false if is_usable => name.clone(),
                false => format!("column{}", position + 1),
            };
            columns[position].key =
                unused_name(&key, |key| columns[..position].iter().any(|earlier| earlier.key == key));
        }
        bound.apply_keys();
    }

    /// Applies the list in `AS t (a, b)`.
    pub fn rename_columns(&mut self, shape: &mut Shape, names: &[TableAliasColumnDef]) -> Result<()> {
        self.refuse(&[
            (
                shape.is_open() && !names.is_empty(),
                "a column list after a collection name",
                "documents have no order of columns",
            ),
            (names.iter().any(|column| column.data_type.is_some()), "a type in a column list", "use CAST"),
        ])?;
        if names.len() > shape.columns.len() {
            return Err(self.error(format!("the list has {} names for {} columns", names.len(), shape.columns.len())));
        }

        for (column, new) in shape.columns.iter_mut().zip(names) {
            column.name.clone_from(&new.name.value);
        }
        let is_repeated = |new: &&TableAliasColumnDef| {
            shape.columns.iter().filter(|column| column.name == new.name.value).count() > 1
        };
        match names.iter().find(is_repeated) {
            Some(new) => Err(self.error(format!("two columns are called {}", shown(&new.name.value)))),
            None => Ok(()),
        }
    }
}
