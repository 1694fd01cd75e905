//! Records how a statement uses its names, so that they can be compared with the documents.

use sqlparser::ast::{Expr, Ident, Value, ValueWithSpan};

use super::resolver::{Capture, Documents, Resolver};
use super::scope::{Named, Scope};
use crate::dialect::checks::{Beside, Finding, Role, Use, is_near};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::Source;
use crate::dialect::text::SourcePosition;
use crate::document::CollectionName;
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::query::logical::ELEMENT;

/// A first name of at most this length may be an alias rather than an embedded document. Three letters often are a word,
/// such as `fee` or `geo`.
const MAX_ALIAS_LENGTH: usize = 2;

/// Words that have a meaning of their own in other databases.
const FOREIGN_KEYWORDS: [&str; 9] = [
    "ALL",
    "DEFAULT",
    "ROWNUM",
    "SYSDATE",
    "LOCALTIME",
    "LOCALTIMESTAMP",
    "CURRENT_USER",
    "SESSION_USER",
    "CURRENT_SCHEMA",
];

impl Resolver<'_> {
    /// Adds a finding that needs no documents.
    pub fn report(&mut self, finding: Finding) {
        self.findings.references.add_finding(finding);
    }

    pub fn is_write(&self) -> bool {
        matches!(self.documents, Documents::Unused)
    }

    /// Records a target of `SET`, with its value, or one of `INSERT`.
    pub fn record_assignment(&mut self, path: &Path, value: Option<&Scalar>) {
        if let Some(value) = value {
            self.findings.references.add_assignment(path, value);
        }

        self.record_own_field(path, Role::Assigned);
        if path.names().len() > 1 && self.begins_source_name(path.prefix(1)) {
            self.record_own_field(path, Role::LikelyQualifier);
        }
    }

    /// Records a use of a field of the statement's own collection outside its expressions.
    pub fn record_own_field(&mut self, path: &Path, role: Role) {
        self.record_use(&Scalar::Field { place: 0, path: path.clone() }, role, self.input.place());
    }

    /// Records that the result of the statement has the fields of a `*`.
    pub fn record_open_result(&self) {
        self.star_reads.add_all();
    }

    /// Records a use of a stored field. Other values are ignored.
    pub fn record_use(&mut self, value: &Scalar, role: Role, place: SourcePosition) {
        if let Some(Beside { collections, path }) = self.stored_field(value) {
            self.findings.references.add_use(Use { collections, path, role, place });
        }
    }

    /// The collections and the path of a value, if it is a stored field of this query or of an enclosing one.
    pub fn stored_field(&self, value: &Scalar) -> Option<Beside> {
        self.stored_field_at(self.level(), value)
    }

    fn stored_field_at(&self, level: usize, value: &Scalar) -> Option<Beside> {
        let (_, Named { shape, .. }, path) = self.source_of(level, value)?;
        let is_column = shape.columns.iter().any(|column| column.key == path.prefix(1));
        (shape.is_open() && !is_column).then(|| Beside { collections: shape.collections.clone(), path: path.clone() })
    }

    /// For a field of an element of `UNNEST`, the stored path that leads to it through the array. Recursion is limited by
    /// the number of sources.
    fn element_field(&self, level: usize, value: &Scalar) -> Option<Beside> {
        let (level, source, path) = self.source_of(level, value)?;
        let Source::Elements(array) = &source.source else { return None };
        let names = path.text().strip_prefix(ELEMENT)?.strip_prefix('.')?;

        let array = self.stored_field_at(level, array).or_else(|| self.element_field(level, array))?;
        let path = Path::parse(&format!("{}.{names}", array.path.text()), self.input.model()).ok()?;
        Some(Beside { path, ..array })
    }

    /// The level, the source and the path of a field that is read at `level`. `None` if nothing is checked.
    fn source_of<'s>(&'s self, level: usize, value: &'s Scalar) -> Option<(usize, &'s Named, &'s Path)> {
        self.input.confirmations()?;
        let (level, value) = match value {
            Scalar::Outer { number } => {
                self.captures[*number].as_ref().map(|Capture { level, value }| (*level, value))?
            }
            own => (level, own),
        };
        let Scalar::Field { place, path } = value else { return None };
        Some((level, self.levels[level].scope.sources.get(*place)?, path))
    }

    /// Records that `names` were read as a field.
    pub(super) fn record_read(&mut self, names: &[Ident], field: &Scalar) {
        let place = self.input.place();
        self.record_use(field, Role::Read(self.part), place);
        if let Some(Beside { collections, path }) = self.element_field(self.level(), field) {
            self.findings.references.add_use(Use { collections, path, role: Role::Read(self.part), place });
        }

        let [name] = names else { return };
        let is_keyword = || FOREIGN_KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(&name.value));
        // A collection may well have a field of its own name.
        let is_alias = |scope: &Scope| {
            let source = scope.place_of(name).map(|place| &scope.sources[place]);
            source.is_some_and(|source| source.collection().is_none_or(|own| own.as_str() != source.name))
        };
        let role = match name.quote_style {
            Some('"') if !name.value.starts_with(|c: char| c.is_alphabetic() || c == '_') => Role::QuotedValue,
            None if self.scopes().any(is_alias) => Role::SourceName,
            None if is_keyword() => Role::Keyword,
            _ => return,
        };
        self.record_use(field, role, place);
    }

    /// Records a path whose first name may be meant as a qualifier that the statement does not declare.
    pub(super) fn record_path(&mut self, names: &[Ident], field: &Scalar) {
        // One name in quotes may be a whole path.
        let Some(written) = names.first().filter(|name| names.len() > 1 || name.value.contains('.')) else { return };
        let first = written.value.split('.').next().unwrap_or_default();
        let length = first.chars().count();

        let resembles_source = self.source_names().any(|name| name == first || is_near(first, name));
        let role = if resembles_source || (self.level() > 0 && length <= MAX_ALIAS_LENGTH) {
            Role::LikelyQualifier
        } else if length <= MAX_ALIAS_LENGTH || self.begins_source_name(first) || self.abbreviates_source(first) {
            Role::PossibleQualifier
        } else {
            return;
        };
        self.record_use(field, role, self.input.place());
    }

    /// Records that the first of `names` is a source at `level`, although the queries inside it may have such a path.
    pub(super) fn record_outer_qualifier(&mut self, names: &[Ident], level: usize) {
        if let Ok(path) = self.input.path(names) {
            self.record_in_sources(level + 1, &path, &Role::HiddenBySource);
        }
    }

    /// Records that the first documents of these sources of a join lack an unqualified field.
    pub(super) fn record_overlooked(&mut self, name: &Ident, collections: Vec<CollectionName>) {
        let first = name.value.split('.').next().unwrap_or_default();
        if let Ok(path) = Path::parse(first, self.input.model()) {
            self.findings.references.add_use(Use {
                collections,
                path,
                role: Role::Overlooked,
                place: self.input.place(),
            });
        }
    }

    /// Records a quoted word that was read as text, although it may be meant as a field of any visible collection.
    pub fn record_text(&mut self, word: &str, role: &Role) {
        let Ok(path) = Path::parse(word, self.input.model()) else { return };
        if self.input.is_jql() {
            return;
        }

        if let (Some((qualifier, field)), Role::DoubleQuotedText(_)) = (word.split_once('.'), role)
            && self.scopes().any(|scope| scope.place_of(&Ident::new(qualifier)).is_some())
        {
            let text = format!(
                "{} is read as text: use single quotes, or write {qualifier}.{}",
                quote_truncated(word),
                quote_truncated(field)
            );
            self.report(Finding::new(word, text));
        }
        self.record_in_sources(0, &path, role);
    }

    /// Records the only argument of a function, if it is text.
    pub fn record_lone_text(&mut self, argument: &Expr) {
        self.record_if_text(argument, &Role::SingleQuotedText(None));
    }

    /// Records an expression that is usually a field, if it is text instead.
    pub fn record_if_text(&mut self, expression: &Expr, role: &Role) {
        let Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(word), .. }) = expression else { return };
        self.record_text(word, role);

        if self.is_write() && self.scope().has_column(&Ident::with_quote('"', word)) {
            let name = quote_truncated(word);
            let text = format!("{name} is read as text, but there is such a column: remove the single quotes");
            self.report(Finding::new(word, text));
        }
    }

    /// Records a use in each visible source, from the query at `level` inwards.
    fn record_in_sources(&mut self, level: usize, path: &Path, role: &Role) {
        let place = self.input.place();
        for (_, source) in self.levels[level..].iter().flat_map(|level| level.scope.visible_sources()) {
            let collections = source.shape.collections.clone();
            self.findings.references.add_use(Use { collections, path: path.clone(), role: role.clone(), place });
        }
    }

    pub fn quotes_names(&self) -> bool {
        self.current().doubts.quotes_names
    }

    fn begins_source_name(&self, word: &str) -> bool {
        self.source_names().any(|name| name.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word)))
    }

    /// Whether it consists of the first and two later letters of a source's name, as `usr` does for `users`.
    fn abbreviates_source(&self, word: &str) -> bool {
        let abbreviates = |name: &str| {
            let mut letters = name.chars();
            name.chars().next() == word.chars().next() && word.chars().all(|letter| letters.any(|own| own == letter))
        };
        word.len() == 3 && self.source_names().any(abbreviates)
    }

    /// The aliases and the collections of all sources.
    fn source_names(&self) -> impl Iterator<Item = &str> {
        fn names(source: &Named) -> impl Iterator<Item = &str> {
            source.collection().map(CollectionName::as_str).into_iter().chain([&*source.name])
        }
        self.scopes().flat_map(|scope| &scope.sources).flat_map(names)
    }

    pub(super) fn scopes(&self) -> impl Iterator<Item = &Scope> {
        self.levels.iter().map(|level| &level.scope)
    }
}
