//! Records how a statement uses its names, so that they can be compared with the documents.

use sqlparser::ast::{Expr, Ident, Value, ValueWithSpan};

use super::resolver::{Capture, Documents, Resolver};
use super::scope::Scope;
use crate::dialect::ambiguity::{Ambiguity, Usage};
use crate::dialect::comparisons::Assignment;
use crate::dialect::data_type::DataType;
use crate::dialect::diagnostics::{FieldReference, Guess, Role, SourceField, Warning, is_misspelling};
use crate::dialect::scalar::Scalar;
use crate::dialect::text::SourcePosition;
use crate::document::CollectionName;
use crate::document::names::quote_truncated;
use crate::document::path::Path;

/// Ambiguous words that are checked for one query. Each check may scan the collection.
const MAX_AMBIGUITIES: usize = 16;
/// In a subquery, a first name of at most this length is more likely an alias than an embedded document.
const MAX_ALIAS_LENGTH: usize = 3;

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
    /// Adds a warning that needs no documents.
    pub fn warn(&mut self, warning: impl Into<String>) {
        self.findings.references.warnings.insert(warning.into());
    }

    /// Like [`Self::warn`], for a check that `strict=true` does not enforce.
    pub fn warn_further(&mut self, warning: Warning) {
        self.findings.references.further_warnings.insert(warning);
    }

    pub fn is_write(&self) -> bool {
        matches!(self.documents, Documents::Unused)
    }

    /// Records an assignment of `SET` for the check of comparisons.
    pub fn record_assignment(&mut self, path: &Path, value: &Scalar, data_type: &DataType) {
        self.findings.references.assignments.extend(Assignment::new(path, value, data_type, self.input.model()));
    }

    pub fn begin_returning(&mut self) {
        self.is_returning = true;
    }

    /// Records that the result of the statement has the fields of a `*`.
    pub fn record_open_result(&self) {
        self.star_reads.add_all();
    }

    /// Records a use of a field of this query or of an enclosing one. Other values are ignored.
    pub fn record_use(&mut self, value: &Scalar, role: Role, place: SourcePosition) {
        let (level, value) = match value {
            Scalar::Outer { number } => match &self.captures[*number] {
                Some(Capture { level, value }) => (*level, value),
                None => return,
            },
            own => (self.level(), own),
        };
        let Scalar::Field { place: source, path } = value else { return };
        // Every document has an `_id`, and comparisons convert it.
        if path.is_id() && !matches!(role, Role::LikeOperand | Role::HiddenByAlias) {
            return;
        }

        // The statement itself reports a guessed field that no source has. Its type is checked wherever it occurs.
        let sources = &self.levels[level].scope.sources;
        let candidates = match role {
            _ if !self.current().doubts.guessed.contains(path.text()) => sources.get(*source..=*source),
            _ if role.is_about_type() || role == Role::HiddenByAlias => Some(&sources[..]),
            _ => None,
        };

        let is_write = self.is_write();
        let references = &mut self.findings.references;
        for shape in candidates.into_iter().flatten().map(|named| &named.shape) {
            if !shape.is_open() || shape.columns.iter().any(|column| path.names().next() == Some(&column.key)) {
                continue;
            }
            if let [collection] = &shape.collections[..] {
                references.fields.insert(FieldReference { collection: collection.clone(), path: path.clone(), role });
            }
            if role == Role::Read && is_write {
                let field = SourceField {
                    collections: shape.collections.clone(),
                    path: path.clone(),
                    is_own: level == 0,
                    is_returned: self.is_returning,
                };
                references.reads.entry(field).or_insert(place);
            }
        }
    }

    /// Records that `names` were read as a field.
    pub(super) fn record_read(&mut self, names: &[Ident], field: &Scalar) {
        let place = self.input.place();
        self.record_use(field, Role::Read, place);

        let [name] = names else { return };
        let is_keyword = || FOREIGN_KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(&name.value));
        match name.quote_style {
            Some('"') => self.record_use(field, Role::Quoted, place),
            Some(_) => {}
            None if self.scopes().any(|scope| scope.place_of(name).is_some()) => {
                self.record_use(field, Role::SourceName, place);
            }
            None if is_keyword() => self.record_use(field, Role::Keyword, place),
            None => {}
        }
    }

    /// Records a path whose first name may be meant as a qualifier that the statement does not declare.
    pub(super) fn record_path(&mut self, names: &[Ident], field: &Scalar) {
        let [first, rest @ ..] = names else { return };
        if rest.is_empty() {
            return;
        }

        let first = &*first.value;
        let resembles_source = self.scopes().flat_map(|scope| &scope.sources).any(|source| {
            let collection = source.collection().map_or("", CollectionName::as_str);
            [&*source.name, collection]
                .iter()
                .any(|name| name.eq_ignore_ascii_case(first) || is_misspelling(first, name))
        });
        let is_likely = resembles_source || (self.level() > 0 && first.chars().count() <= MAX_ALIAS_LENGTH);
        self.record_use(
            field,
            if is_likely { Role::LikelyQualifier } else { Role::PossibleQualifier },
            self.input.place(),
        );
    }

    /// Records that a qualifier names a source at `level`, although the queries inside it may have such a field.
    pub(super) fn record_outer_qualifier(&mut self, qualifier: &Ident, level: usize) {
        let Ok(path) = Path::parse(&qualifier.value, self.input.model()) else { return };
        let collections: Vec<_> = self.levels[level + 1..].iter().flat_map(|inner| inner.scope.collections()).collect();

        for collection in collections {
            let field = FieldReference { collection, path: path.clone(), role: Role::HiddenBySource };
            self.findings.references.hidden.entry(field.clone()).or_insert(self.input.place());
            self.findings.references.fields.insert(field);
        }
    }

    /// Records an unqualified field of a join, which the first documents of its sources decide.
    pub(super) fn record_guess(&mut self, name: &Ident, level: usize) {
        let first = name.value.split('.').next().unwrap_or_default();
        let Ok(path) = Path::parse(first, self.input.model()) else { return };

        let scope = &self.levels[level].scope;
        let guess = Guess { path, collections: scope.collections().collect(), is_column: scope.has_column(name) };
        if level > 0 && !guess.is_column {
            self.findings.references.nested_guesses.insert(guess.clone());
        }
        self.findings.references.guesses.insert(guess);
    }

    /// Records a quoted word that was read as text, although it may be meant as a field of any visible collection.
    pub fn record_text(&mut self, word: &str, role: Role) {
        let Ok(path) = Path::parse(word, self.input.model()) else { return };
        if self.input.is_jql() {
            return;
        }

        if let (Some((qualifier, field)), Role::DoubleQuotedText) = (word.split_once('.'), role)
            && self.scopes().any(|scope| scope.place_of(&Ident::new(qualifier)).is_some())
        {
            self.warn(format!(
                "{} is read as text: use single quotes, or write {qualifier}.{}",
                quote_truncated(word),
                quote_truncated(field)
            ));
        }

        let collections: Vec<_> = self.scopes().flat_map(Scope::collections).collect();
        for collection in collections {
            self.findings.references.fields.insert(FieldReference { collection, path: path.clone(), role });
        }
    }

    /// Records an expression of a write that is usually a field, if it is text instead.
    pub fn record_lone_text(&mut self, expression: &Expr) {
        if let Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(text), .. }) = expression
            && matches!(self.documents, Documents::Unused)
            && !self.is_returning
        {
            self.record_text(text, Role::LoneText);
            if self.scope().has_column(&Ident::with_quote('"', text)) {
                self.findings.references.texts_like_columns.insert(text.clone());
            }
        }
    }

    pub fn quotes_names(&self) -> bool {
        self.current().doubts.quotes_names
    }

    /// Records a word that makes the statement fail if the documents contradict its reading.
    pub fn add_ambiguity(&mut self, name: &Ident, usage: Usage) {
        // In a join, an unquoted word that no source has is an error anyway.
        let scope = self.scope();
        let has_one_collection = scope.sources.len() == 1 && scope.collections().count() == 1;
        if scope.has_column(name) || !(has_one_collection || usage == Usage::QuotedOperand) {
            return;
        }

        let Ok(word) = Path::parse(&name.value, self.input.model()) else { return };
        let place = SourcePosition::of(name.span.start).unwrap_or(self.input.place());
        let ambiguities = &mut self.current_mut().doubts.ambiguities;
        let is_known = ambiguities.iter().any(|known| known.word == word && known.usage == usage);
        if !is_known && ambiguities.len() < MAX_AMBIGUITIES {
            ambiguities.push(Ambiguity { word, usage, place });
        }
    }

    pub(super) fn scopes(&self) -> impl Iterator<Item = &Scope> {
        self.levels.iter().map(|level| &level.scope)
    }
}
