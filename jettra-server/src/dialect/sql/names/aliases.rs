//! Decides whether a name means a column of the `SELECT` or a field.

use sqlparser::ast::Ident;

use super::resolver::Resolver;
use super::scope::NamedColumn;
use crate::dialect::checks::{AliasCandidate, Part, Role, equals_ignoring_case};
use crate::dialect::scalar::Scalar;
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::term::Typed;
use crate::document::path::Path;
use crate::error::Result;

/// The aliases in another case that one statement can use. Each may take a scan.
const MAX_ALIAS_CANDIDATES: usize = 16;

/// The position of a name in its statement.
#[derive(Clone, Copy)]
pub(in crate::dialect::sql) struct Site {
    pub clause: Clause,
    /// Whether the name is a whole item of its clause.
    pub is_whole_item: bool,
    /// Whether it is inside any other expression, including a subquery.
    pub is_nested: bool,
}

impl Site {
    /// For such a name, standard SQL prefers an alias to a field.
    fn is_order_item(self) -> bool {
        self.clause == Clause::OrderBy && self.is_whole_item
    }
}

pub(in crate::dialect::sql) enum Meaning {
    /// The column at this position of [`Resolver::columns`].
    Column(usize),
    Field(Typed),
}

impl Resolver<'_> {
    /// Resolves a name in an expression. `names` is not empty.
    pub fn name(&mut self, names: &[Ident], site: Site) -> Result<Meaning> {
        if let [name] = names
            && let Some(column) =
                self.column(&name.value, site).or_else(|| self.column_in_other_case(&name.value, site))
        {
            self.record_alias(&name.value, column, site);
            return Ok(Meaning::Column(column));
        }
        if site.clause == Clause::Constant {
            return Err(self.needs_constant(names));
        }

        self.current_mut().doubts.quotes_names |= names.last().is_some_and(|name| name.quote_style == Some('"'));
        self.part = match site.clause {
            Clause::List | Clause::Set => Part::Values,
            Clause::On | Clause::Where => Part::Condition,
            _ => Part::Other,
        };
        let field = self.field(names)?;
        if let ([name], Scalar::Field { .. }) = (names, &field.scalar) {
            self.record_similar_alias(&name.value, &field.scalar, site);
        }
        Ok(Meaning::Field(field))
    }

    pub fn columns(&self) -> &[NamedColumn] {
        &self.current().columns
    }

    pub fn add_column(&mut self, column: NamedColumn) {
        self.current_mut().columns.push(column);
    }

    /// Adds the `*` of a collection to the columns.
    pub fn add_star(&mut self) {
        self.current_mut().has_star = true;
    }

    pub fn has_star(&self) -> bool {
        self.current().has_star
    }

    pub fn set_group_keys(&mut self, keys: Vec<Scalar>) {
        self.current_mut().grouped = keys;
    }

    /// Whether `name` is an alias, and not also a field that its expression reads.
    pub fn is_alias(&self, name: &str) -> bool {
        self.columns().iter().any(|column| column.is_renamed && column.name == name && !column.reads_field(name))
    }

    /// Whether the statement itself defines a name, as that of a source or of a column.
    pub fn is_defined(&self, name: &str) -> bool {
        let mut sources = self.scope().sources.iter();
        sources.any(|source| source.name == name || source.shape.columns.iter().any(|column| column.name == name))
            || self.columns().iter().any(|column| column.is_renamed && column.name == name)
    }

    fn column(&self, name: &str, site: Site) -> Option<usize> {
        let level = self.current();
        let position = level.columns.iter().position(|column| site.clause.sees_columns() && column.name == name)?;

        // As in other databases, `SELECT LOWER(city) AS city … GROUP BY city` groups by the field.
        let has_one_candidate = level.scope.sources.len() == 1 || level.doubts.guessed.contains(name);
        let prefers_field = match site.clause {
            Clause::GroupBy => level.columns[position].reads_field(name),
            Clause::Having => level.grouped.iter().any(|key| key.field_name() == Some(name)),
            _ => false,
        };
        (!(has_one_candidate && prefers_field)).then_some(position)
    }

    /// The column that `name` means although its alias has another case.
    fn column_in_other_case(&mut self, name: &str, site: Site) -> Option<usize> {
        let decisions = self.decisions.filter(|_| site.clause.sees_columns())?;
        let column = self.similar_alias(name)?;
        // The statement shows that the name is a field, even while no document has it.
        if self.columns()[column].reads_field(name) || self.scope().has_column(&Ident::with_quote('"', name)) {
            return None;
        }

        let collections = self.scope().collections().collect();
        let candidate = AliasCandidate { name: Path::parse(name, self.input.model()).ok()?, collections };
        if let Some(means_alias) = decisions.get(&candidate) {
            return means_alias.then_some(column);
        }
        if decisions.len() + self.findings.undecided.len() >= MAX_ALIAS_CANDIDATES {
            return None;
        }
        self.findings.undecided.insert(candidate);
        Some(column)
    }

    /// The first column whose alias differs from `name` only in case, unless both readings give the same value.
    fn similar_alias(&self, name: &str) -> Option<usize> {
        let columns = self.columns();
        let similar =
            columns.iter().position(|column| column.is_renamed && equals_ignoring_case(&column.name, name))?;

        let is_exact = columns.iter().any(|column| column.name == name);
        (!is_exact && columns[similar].value.scalar.field_name() != Some(name)).then_some(similar)
    }

    /// Records that a field was preferred to an alias.
    fn record_similar_alias(&mut self, name: &str, field: &Scalar, site: Site) {
        let is_operand =
            matches!(site.clause, Clause::Where | Clause::Window) || (site.clause == Clause::List && site.is_nested);
        if is_operand && self.is_alias(name) {
            self.record_use(field, Role::InvisibleAlias, self.input.place());
        }

        let Some(column) = self.similar_alias(name) else { return };
        if site.is_order_item() {
            self.record_use(field, Role::HidesAlias, self.input.place());
        } else if !site.clause.sees_columns() && !self.columns()[column].reads_field(name) {
            self.record_use(field, Role::InvisibleAlias, self.input.place());
        }
    }

    /// Records that an alias was preferred to a field.
    fn record_alias(&mut self, name: &str, column: usize, site: Site) {
        let value = &self.columns()[column].value.scalar;
        let is_same = value.field_name().is_some_and(|field| equals_ignoring_case(field, name));
        // After `SUM(pay) AS pay`, the field has no single value.
        let is_aggregate = value.has(&|part| matches!(part, Scalar::Whole(_)));
        if is_same || is_aggregate || site.is_order_item() {
            return;
        }

        let Ok(path) = Path::parse(name, self.input.model()) else { return };
        for place in 0..self.scope().sources.len() {
            self.record_use(&Scalar::Field { place, path: path.clone() }, Role::HiddenByAlias, self.input.place());
        }
    }
}
