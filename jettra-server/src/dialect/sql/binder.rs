//! What names, quotes and parameters of a statement stand for.
//!
//! A name is a field of a document, or, after the list of a `SELECT`, one of its columns. In SQL a double-quoted word
//! is a name, too, unless it stands alone against a field; in JQL it is text.

use std::collections::{BTreeSet, HashMap};

use sqlparser::ast::{Expr, Ident, ObjectName, ObjectNamePart};

use super::record::Record;
use super::scope::{CommonTable, Scope, Shape};
use super::syntax;
use crate::dialect::ambiguity::{Ambiguity, Usage};
use crate::dialect::parameters::Parameters;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Aggregate, EXPANSION, FieldFinder, Subqueries, Unqualified, Window, WindowDefinition};
use crate::dialect::text::Place;
use crate::document::ValueModel;
use crate::document::names::CollectionName;
use crate::document::path::Path;
use crate::error::{Error, Result};
use crate::query::exec::with_stack;

/// Expressions inside each other.
const DEEPEST: usize = 64;
/// Columns of a list, names of an `INSERT`, fields that are set, parts of an order.
const MOST: usize = 1_000;
/// Ambiguous words that are checked per statement. Each check may scan the collection.
const MAX_AMBIGUITIES: usize = 16;

/// Resolves the names of one `SELECT` or write. Each query inside it has a binder of its own.
pub(super) struct Binder<'a> {
    text: &'a str,
    /// Both kinds of quotes are text.
    is_jql: bool,
    parameters: Parameters<'a>,
    pub shared: Shared<'a>,
    pub scope: Scope,
    /// The columns of a `SELECT`, once they are known.
    pub columns: Vec<Known>,
    /// The positions in the list that have the `*` of a collection.
    pub stars: Vec<usize>,
    /// Whether that stands for the fields of a document in a join too, instead of one column with the document.
    pub flattens_stars: bool,
    /// The fields of the result, once the columns are known.
    pub shape: Shape,
    /// The array of an `UNNEST` among the columns.
    pub expansion: Option<Scalar>,
    pub aggregates: Vec<Aggregate>,
    pub windows: Vec<Window>,
    /// The `WINDOW` clause, by lowercase name.
    pub named_windows: HashMap<String, WindowDefinition>,
    /// What is being read.
    pub clause: Clause,
    depth: usize,
    /// The depth at which the current `SELECT` begins.
    scope_depth: usize,
    pub record: Record<'a>,
    /// Expressions seen so far.
    pub seen: usize,
    /// How many names without quotes were bound.
    pub plain_names: usize,
    /// The fields by which groups are made: HAVING means them, and not columns of their names.
    pub grouped: Vec<Scalar>,
    /// Words to check against the documents before the statement runs.
    pub ambiguities: Vec<Ambiguity>,
    /// Whether a field was named in double quotes, which suggests that other double-quoted words are names too.
    pub quotes_names: bool,
    /// The time of the statement, in milliseconds since 1970.
    pub now_ms: u64,
    /// The subqueries of the current `SELECT`.
    pub subqueries: Subqueries,
    /// The parameters and working tables that the query takes from enclosing ones.
    pub free: BTreeSet<usize>,
    /// In a subquery of a write, the fields that are named without a collection.
    pub unqualified: Vec<Unqualified>,
    /// The unqualified fields of a join, whose source only the documents can decide.
    pub guessed: BTreeSet<String>,
    /// The last place that is known.
    pub here: Place,
    pub model: ValueModel,
    /// Whether numbers are computed as exact decimals although the model is `bson`.
    pub is_exact: bool,
}

/// The state that passes from the binder of a query to those inside it, and back.
#[derive(Default)]
pub(super) struct Shared<'a> {
    /// The scopes of the enclosing queries by level, from the outermost one.
    pub enclosing: Vec<Scope>,
    /// The visible tables of `WITH`, with the innermost one last.
    pub tables: Vec<CommonTable>,
    /// By the number of a parameter, the level and the field that it stands for. `None` if the planner supplies it.
    pub captures: Vec<Option<(usize, Scalar)>>,
    pub documents: Documents<'a>,
    pub constants: Option<&'a dyn crate::dialect::ConstantBudget>,
    /// Whether a name was bound that the documents may bind differently.
    pub is_provisional: bool,
    pub subqueries: usize,
    pub selects: usize,
    pub deepest_level: usize,
}

/// The access to the documents that decide unqualified fields.
#[derive(Clone, Copy, Default)]
pub(super) enum Documents<'a> {
    /// The statement writes, so its meaning must not depend on them.
    #[default]
    Unused,
    Later,
    Available(&'a FieldFinder<'a>),
}

/// A column of a `SELECT`.
pub(super) struct Known {
    pub name: String,
    /// Whether its name was given with `AS`.
    pub is_renamed: bool,
    pub scalar: Scalar,
}

/// A clause: it decides what a name may be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Clause {
    List,
    On,
    Where,
    GroupBy,
    Having,
    Qualify,
    OrderBy,
    /// Inside `SUM(…)` and the like.
    Aggregate,
    /// The arguments and the keys of a window function.
    Window,
    /// `VALUES`, `LIMIT`: no documents are there.
    Constant,
    Set,
    Returning,
}

impl Clause {
    pub fn takes_aggregates(self) -> bool {
        matches!(self, Clause::List | Clause::Having | Clause::Window | Clause::Qualify | Clause::OrderBy)
    }

    pub fn sees_columns(self) -> bool {
        matches!(self, Clause::GroupBy | Clause::Having | Clause::Qualify | Clause::OrderBy)
    }
}

impl<'a> Binder<'a> {
    pub fn new(text: &'a str, parameters: &'a [Vec<u8>], is_jql: bool, now_ms: u64, model: ValueModel) -> Self {
        Binder {
            text,
            is_jql,
            parameters: Parameters::new(parameters),
            shared: Shared::default(),
            scope: Scope::default(),
            columns: Vec::new(),
            stars: Vec::new(),
            flattens_stars: false,
            shape: Shape::default(),
            expansion: None,
            aggregates: Vec::new(),
            windows: Vec::new(),
            named_windows: HashMap::new(),
            clause: Clause::Where,
            depth: 0,
            scope_depth: 0,
            record: Record::default(),
            seen: 0,
            plain_names: 0,
            grouped: Vec::new(),
            ambiguities: Vec::new(),
            quotes_names: false,
            now_ms,
            subqueries: Subqueries::default(),
            free: BTreeSet::new(),
            guessed: BTreeSet::new(),
            unqualified: Vec::new(),
            here: Place::START,
            model,
            is_exact: false,
        }
    }

    /// Binds a query in a scope of its own. Also returns its parameters.
    pub fn nested<T>(&mut self, inside: impl FnOnce(&mut Self) -> Result<T>) -> Result<(T, Vec<usize>)> {
        self.count_queries(0, 1)?;
        self.shared.enclosing.push(std::mem::take(&mut self.scope));
        let mut inner = Binder {
            parameters: std::mem::replace(&mut self.parameters, Parameters::new(&[])),
            shared: std::mem::take(&mut self.shared),
            record: std::mem::take(&mut self.record),
            flattens_stars: self.flattens_stars,
            depth: self.depth,
            scope_depth: self.depth,
            here: self.here,
            is_exact: self.is_exact,
            ..Binder::new(self.text, &[], self.is_jql, self.now_ms, self.model)
        };
        let result = with_stack(|| inside(&mut inner));

        self.parameters = inner.parameters;
        self.shared = inner.shared;
        self.record = inner.record;
        self.scope = self.shared.enclosing.pop().unwrap_or_default();
        self.seen += inner.seen;
        Ok((result?, inner.free.into_iter().collect()))
    }

    /// Fails where a parameter was given that nothing asks for.
    pub fn finish(&self) -> Result<()> {
        self.parameters.finish().map_err(|message| self.error(message))
    }

    /// `bad_request` at the last place that is known.
    pub fn error(&self, message: impl Into<String>) -> Error {
        self.here.error(message)
    }

    /// Adds that place to an error without one.
    pub fn placed<T>(&self, result: Result<T>) -> Result<T> {
        result.map_err(|error| self.here.named_in(error))
    }

    /// Fails with the first clause that is there. Each has its name and what to use instead.
    pub fn refuse(&mut self, clauses: &[(bool, &str, &str)]) -> Result<()> {
        match clauses.iter().find(|(is_there, ..)| *is_there) {
            None => Ok(()),
            Some((_, clause, instead)) => Err(self.unsupported(clause, instead)),
        }
    }

    /// The error for what would be legal SQL.
    pub fn unsupported(&mut self, clause: &str, instead: &str) -> Error {
        let keyword = clause.split(' ').next().unwrap_or_default();
        if keyword.bytes().all(|byte| byte.is_ascii_uppercase()) {
            self.see(syntax::place_of(self.text, keyword));
        }
        let instead = if instead.is_empty() { String::new() } else { format!("; {instead}") };
        self.error(format!("{clause} is not supported{instead}"))
    }

    /// Goes one expression deeper; `inside` is done there.
    pub fn deeper<T>(&mut self, inside: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        self.seen += 1;
        if self.depth == DEEPEST {
            return Err(self.error(format!("the expression nests deeper than {DEEPEST} levels")));
        }
        self.depth += 1;
        let result = inside(self);
        self.depth -= 1;
        result
    }

    /// The nesting of the current expression in its clause, from 1.
    pub fn depth_in_scope(&self) -> usize {
        self.depth - self.scope_depth
    }

    /// Does something for another clause.
    pub fn within<T>(&mut self, clause: Clause, inside: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let outer = std::mem::replace(&mut self.clause, clause);
        let result = inside(self);
        self.clause = outer;
        result
    }

    /// Remembers where a name stands.
    pub fn at(&mut self, name: &Ident) {
        self.see(Place::of(name.span.start));
    }

    pub fn see(&mut self, place: Option<Place>) {
        self.here = place.unwrap_or(self.here);
    }

    /// The name of a collection: one word, or quoted.
    pub fn collection(&mut self, name: &ObjectName) -> Result<CollectionName> {
        match &name.0[..] {
            [ObjectNamePart::Identifier(name)] => {
                self.at(name);
                let collection = self.placed(CollectionName::parse(&name.value))?;
                self.record.references.collections.insert(collection.clone());
                Ok(collection)
            }
            _ => {
                Err(self
                    .error(format!("{name} is not a collection of this database; quote a name that has a dot in it")))
            }
        }
    }

    /// A parameter by its number, such as `$1`.
    pub fn parameter(&mut self, name: &str) -> Result<Scalar> {
        let value = self.parameters.get(name).map_err(|message| self.error(message))?;
        Ok(Scalar::literal(value.to_vec()))
    }

    /// A column in the place of its name or number.
    pub fn copy(&mut self, column: usize) -> Result<Option<Scalar>> {
        let Some(scalar) = self.columns.get(column).map(|column| column.scalar.clone()) else { return Ok(None) };
        if self.clause != Clause::OrderBy && scalar.has(&|part| matches!(part, Scalar::Field { place: EXPANSION, .. }))
        {
            return Err(
                self.error("only ORDER BY can refer to a column with UNNEST or GENERATE_SERIES: move the call to FROM")
            );
        }
        if scalar.has(&|part| matches!(part, Scalar::Window { .. })) {
            self.check_window_allowed()?;
        }

        self.count_copy(scalar.size())?;
        Ok(Some(scalar))
    }

    /// Counts the bytes that replace a name, which are limited for each statement.
    pub fn count_copy(&mut self, bytes: usize) -> Result<()> {
        self.parameters.copied(bytes).map_err(|message| self.error(message))
    }

    /// What a name stands for.
    pub fn name(&mut self, names: &[Ident]) -> Result<Scalar> {
        if let Some(first) = names.first() {
            self.at(first);
        }
        self.plain_names += usize::from(names.last().is_some_and(|name| name.quote_style.is_none()));
        if let [name] = names {
            if self.is_jql && name.quote_style == Some('"') {
                return Ok(Scalar::text(&name.value));
            }
            if let Some(column) = self.column(&name.value).or_else(|| self.column_in_other_case(&name.value))
                && let Some(scalar) = self.copy(column)?
            {
                self.record_column(&name.value, &scalar);
                return Ok(scalar);
            }
            if self.is_hidden_alias(&name.value) {
                self.note_name(name, Usage::Alias);
            }
        }
        self.quotes_names |= names.last().is_some_and(|name| name.quote_style == Some('"'));
        self.field(names)
    }

    /// Whether `name` is an alias that this clause cannot see.
    fn is_hidden_alias(&self, name: &str) -> bool {
        let is_operand =
            matches!(self.clause, Clause::Where | Clause::Window) || (self.clause == Clause::List && self.depth > 1);
        is_operand && self.is_alias(name)
    }

    /// Whether `name` is an alias, and not also a field that its expression reads.
    pub fn is_alias(&self, name: &str) -> bool {
        let is_field = |part: &Scalar| matches!(part, Scalar::Field { path, .. } if path.text() == name);
        self.columns.iter().any(|column| column.is_renamed && column.name == name && !column.scalar.has(&is_field))
    }

    /// Records `expression` for a check against the documents, if it is a single word with the quotes of `usage`.
    pub fn note(&mut self, mut expression: &Expr, usage: Usage) {
        while let Expr::Nested(inside) = expression {
            expression = inside;
        }
        let quote = matches!(usage, Usage::QuotedOperand | Usage::QuotedValue).then_some('"');
        if let Expr::Identifier(name) = expression
            && name.quote_style == quote
        {
            self.note_name(name, usage);
        }
    }

    pub fn note_name(&mut self, name: &Ident, usage: Usage) {
        // In a join, an unquoted word that no source has is an error anyway.
        let has_one_collection = self.scope.sources.len() == 1 && self.scope.collections().count() == 1;
        if self.scope.has_column(name) || !(has_one_collection || usage == Usage::QuotedOperand) {
            return;
        }

        let Ok(word) = Path::parse(&name.value, self.model) else { return };
        let is_known = self.ambiguities.iter().any(|known| known.word == word && known.usage == usage);
        if !is_known && self.ambiguities.len() < MAX_AMBIGUITIES {
            let place = Place::of(name.span.start).unwrap_or(self.here);
            self.ambiguities.push(Ambiguity { word, usage, place });
        }
    }

    /// Names as a path.
    pub fn path(&self, names: &[Ident]) -> Result<Path> {
        let names: Vec<&str> = names.iter().map(|name| &*name.value).collect();
        self.placed(Path::parse(&names.join("."), self.model))
    }

    /// The place of a column by its name, where the clause comes after the list.
    fn column(&self, name: &str) -> Option<usize> {
        if !self.clause.sees_columns() {
            return None;
        }
        let place = self.columns.iter().position(|column| column.name == name)?;
        // As elsewhere, groups are made by the field where both have the name: `SELECT LOWER(city) AS city … GROUP BY
        // city`.
        let is_field = |part: &Scalar| matches!(part, Scalar::Field { path, .. } if path.text() == name);
        let is_hidden = (self.scope.sources.len() == 1 || self.guessed.contains(name))
            && match self.clause {
                Clause::GroupBy => self.columns.get(place).is_some_and(|column| column.scalar.has(&is_field)),
                Clause::Having => self.grouped.iter().any(is_field),
                _ => false,
            };
        (!is_hidden).then_some(place)
    }

    /// Fails where a list is longer than anybody needs.
    pub fn check_length(&self, what: &str, length: usize) -> Result<()> {
        if length > MOST { Err(self.error(format!("{length} {what}; the limit is {MOST}"))) } else { Ok(()) }
    }

    /// Expressions of which one may take the place of another, or stand beside it in a text. A double-quoted word among plain names is
    /// meant as text by some and as a name by others: then it has to be said.
    pub fn beside(&mut self, expressions: &[&Expr], has_plain: bool) -> Result<Vec<Scalar>> {
        let before = self.plain_names;
        let scalars = expressions.iter().map(|one| self.scalar(one)).collect::<Result<Vec<_>>>()?;
        let has_plain = has_plain || self.plain_names > before;
        let mut quoted = expressions.iter().filter_map(|one| self.lone_quoted(one));
        match quoted.next().filter(|_| has_plain && !self.is_jql) {
            Some(word) => {
                let source = self.scope.sources.first().map_or("c", |source| &source.name);
                Err(self.error(format!("\"{word}\" could be text or a field: write '{word}', or {source}.\"{word}\"")))
            }
            None => Ok(scalars),
        }
    }

    /// The text of a double-quoted word that stands alone, unless something in the statement has that name.
    pub fn lone_quoted<'e>(&self, mut expression: &'e Expr) -> Option<&'e str> {
        while let Expr::Nested(inside) = expression {
            expression = inside;
        }
        let Expr::Identifier(Ident { value, quote_style: Some('"'), .. }) = expression else { return None };
        let is_bound = self
            .scope
            .sources
            .iter()
            .any(|source| source.name == *value || source.shape.columns.iter().any(|column| column.name == *value))
            || self.columns.iter().any(|column| column.is_renamed && column.name == *value);
        (!is_bound).then_some(value)
    }
}
