//! The questions about the names of a statement.

use bytes::Bytes;

use super::Questions;
use super::evidence::{Evidence, Reach};
use super::findings::Finding;
use super::references::{Beside, Part, Role, Use};
use super::spelling::{is_near, near_path};
use crate::document::names::quote_truncated;
use crate::document::placeholder::is_placeholder;
use crate::document::value::Kind;
use crate::document::{CollectionName, Value};
use crate::error::Result;

/// A stored interval is a number of days. One with more digits before its point is probably a count of seconds.
const MAX_DAY_DIGITS: usize = 5;

/// A missing collection is empty, unless another one has nearly its name or a write depends on it.
pub(super) fn collection(questions: &Questions, name: &CollectionName, evidence: &mut Evidence<'_>) -> Option<Finding> {
    let db = &questions.checker.db;
    let others = evidence.others_if_missing(db, name).filter(|_| !name.is_reserved())?;

    // A write that names both moves documents from one to the other.
    let is_other_end =
        |other: &CollectionName| questions.has_sources && questions.references.collections.contains(other);
    let is_meant = |other: &&CollectionName| {
        is_near(name.as_str(), other.as_str()) && !other.is_reserved() && !is_other_end(other)
    };
    let meant = others.iter().find(is_meant);

    let remedy = match meant {
        Some(meant) => format!("; did you mean {}?", quote_truncated(meant.as_str())),
        None if questions.required.contains(name) => ", and a subquery of a write reads it: create it".to_owned(),
        None => return None,
    };
    let text = format!("collection {} does not exist in {db}{remedy}", quote_truncated(name.as_str()));

    // An empty subquery does no harm unless the write changes something, as with `NOT IN`.
    let needs_selection = meant.is_none() && questions.target.is_some();
    Some(Finding { needs_selection, ..Finding::new(name.as_str(), text) })
}

pub(super) fn field<'q>(
    questions: &'q Questions,
    field: &'q Use,
    evidence: &mut Evidence<'q>,
) -> Result<Option<Finding>> {
    let mut question = Question { questions, field, evidence, needs_selection: field.role == Role::BareValue };
    let Some(text) = question.answer()? else { return Ok(None) };

    let needs_selection = question.needs_selection;
    Ok(Some(Finding { subject: field.subject(), text, place: Some(field.place), needs_selection }))
}

struct Question<'e, 'q> {
    questions: &'q Questions,
    field: &'q Use,
    evidence: &'e mut Evidence<'q>,
    needs_selection: bool,
}

impl<'q> Question<'_, 'q> {
    /// The text of the finding, if the documents contradict the use.
    fn answer(&mut self) -> Result<Option<String>> {
        let field = self.field;
        let path = &field.path;
        let name = || quote_truncated(path.text());
        let collections = || field.collections.iter().map(CollectionName::as_str).collect::<Vec<_>>().join(" or ");
        let absence = || format!("no document in {} has a field {path}", collections());

        Ok(Some(match &field.role {
            Role::Read(_) | Role::Assigned if path.is_id() || self.has(Reach::Sample)? => return Ok(None),
            Role::Read(_) | Role::Assigned if let Some(stored) = self.near_miss()? => {
                format!("{}; did you mean {}?", absence(), quote_truncated(&stored))
            }
            Role::Read(_) if let Some(parent) = self.scalar_parent()? => {
                format!(
                    "{} is not an object in any document of {}: name it alone",
                    quote_truncated(parent),
                    collections()
                )
            }
            Role::DoubleQuotedText(beside) if self.is_field_in_quotes(beside.as_ref())? => format!(
                "{} is ambiguous because {} has a field of that name: write '{path}' for the text, or `{path}` for the field",
                name(),
                collections()
            ),
            Role::SingleQuotedText(beside) if self.is_field_in_quotes(beside.as_ref())? => {
                format!("'{path}' is read as text, but {} has such a field: remove the single quotes", collections())
            }
            // In `SELECT 'total', total`, the text names the value beside it.
            Role::Label
                if !self.has_role(path.text(), &Role::Read(Part::Values)) && self.is_field_in_quotes(None)? =>
            {
                format!(
                    "'{path}' is read as text, but {} has such a field: remove the single quotes, or give the text an alias",
                    collections()
                )
            }
            Role::QuotedValue if self.is_unknown()? => {
                format!("{}, so it is read as NULL: write text in single quotes", absence())
            }
            Role::BareOperand(beside) if self.is_text_without_quotes(beside)? => {
                format!("{}: write '{path}' if it is text", absence())
            }
            Role::BareValue if !self.has(Reach::Sample)? && self.lacks_for_selection()? => {
                format!("{}: write '{path}' if it is text", absence())
            }
            Role::Keyword if self.is_unknown()? => {
                format!("{}, and the word is not a keyword here, so it is read as NULL: write the value", absence())
            }
            Role::SourceName if self.is_unknown()? => {
                format!("{}, so it is read as NULL and not as a row: name a field, such as {path}._id", absence())
            }
            Role::InvisibleAlias if self.is_unknown()? => format!(
                "{path} is a column alias, and no document in {} has such a field: an alias is visible only in GROUP BY, \
                 HAVING, QUALIFY and the last ORDER BY, so repeat its expression here",
                collections()
            ),
            Role::LikelyQualifier | Role::PossibleQualifier if self.is_undeclared_qualifier()? => format!(
                "{} is neither a source of the statement nor a field of {}: correct or remove this qualifier of {}",
                quote_truncated(path.prefix(1)),
                collections(),
                name()
            ),
            Role::HiddenBySource if self.has(Reach::Sample)? => format!(
                "{} is read from the enclosing source, which hides a field of {}: give the source another alias",
                name(),
                collections()
            ),
            Role::HiddenByAlias if self.has(Reach::Sample)? => format!(
                "{} is read as the column alias, which hides a field of {}: rename the alias",
                name(),
                collections()
            ),
            Role::HidesAlias if self.has(Reach::All)? => format!(
                "{} is read as a field of {}, not as the alias in another case: rename the alias",
                name(),
                collections()
            ),
            Role::Overlooked if self.has(Reach::Sample)? => format!(
                "{} occurs only in later documents of {}, so it is read from another source: qualify it",
                name(),
                collections()
            ),
            Role::BesideInterval if self.has_seconds()? => format!(
                "{} has large numbers in {}, to which an interval is added as days: convert seconds since 1970 with \
                 TO_TIMESTAMP, or days with CAST(... AS INTERVAL)",
                name(),
                collections()
            ),
            _ => return Ok(None),
        }))
    }

    fn has(&mut self, reach: Reach) -> Result<bool> {
        self.evidence.has_path(&self.field.collections, &self.field.path, reach)
    }

    /// A document with a property that `topic` and the field's path determine.
    fn find(
        &mut self,
        topic: &str,
        reach: Reach,
        property: impl Fn(Value<'_>) -> bool + Clone + 'q,
    ) -> Result<Option<Bytes>> {
        let Use { collections, path, .. } = self.field;
        let model = self.evidence.model();
        let property = move |document: &Bytes| property(model.value(document));
        self.evidence.find(collections, format_args!("{topic} {path}"), reach, property)
    }

    /// Whether there are documents, and none has the field.
    fn is_unknown(&mut self) -> Result<bool> {
        Ok(!self.has(Reach::Sample)?
            && self.find("any", Reach::Sample, |_| true)?.is_some()
            && !self.has(Reach::All)?)
    }

    /// The stored path that a field which the sample lacks is probably meant to be, if no document has the field.
    fn near_miss(&mut self) -> Result<Option<String>> {
        let field = self.field;
        let written = field.path.text();
        let found = self.find("near", Reach::Sample, move |document| near_path(written, document).is_some())?;
        let Some(stored) = found.and_then(|found| near_path(written, self.evidence.model().value(&found))) else {
            return Ok(None);
        };
        if self.names_both(&stored) || self.has(Reach::All)? {
            return Ok(None);
        }

        // In the second run of `SET name = Name WHERE Name IS NOT NULL`, the old name may be gone.
        self.needs_selection = self.questions.target.is_some()
            && self.has_role(written, &Role::Read(Part::Values))
            && self.has_role(&stored, &Role::Assigned);
        Ok(Some(stored))
    }

    /// The path without its last name, if its values have no fields. A statement that also names it expects that.
    fn scalar_parent(&mut self) -> Result<Option<&'q str>> {
        let Use { collections, path, .. } = self.field;
        let Some((parent, _)) = path.text().rsplit_once('.') else { return Ok(None) };
        if self.questions.references.roles(collections, parent).next().is_some() {
            return Ok(None);
        }

        let kind = move |document: Value<'_>| {
            let value = parent.split('.').try_fold(document, Value::member)?;
            // Such a value may stand for an object that does not exist yet.
            let is_empty = value.kind() == Kind::String && is_placeholder(&value.text());
            (!is_empty).then(|| value.kind())
        };
        let is_scalar =
            move |document: Value<'_>| matches!(kind(document), Some(Kind::Number | Kind::String | Kind::Date));
        let has_fields = move |document: Value<'_>| matches!(kind(document), Some(Kind::Object | Kind::Array));

        let is_contradicted = self.find("scalar", Reach::Sample, is_scalar)?.is_some()
            && self.find("fields", Reach::Sample, has_fields)?.is_none()
            && self.find("fields", Reach::All, has_fields)?.is_none();
        Ok(is_contradicted.then_some(parent))
    }

    fn has_role(&self, path: &str, role: &Role) -> bool {
        self.questions.references.roles(&self.field.collections, path).any(|known| known == role)
    }

    /// Whether the statement uses the stored name in a way which shows that it means two fields. One of two occurrences
    /// may also be misspelt, as in `Tries IS NULL OR tries < 3`.
    fn names_both(&self, stored: &str) -> bool {
        let references = &self.questions.references;
        let written = self.field.path.text();
        if self.has_role(written, &Role::Assigned) {
            return self.has_role(stored, &Role::Assigned) || self.has_role(stored, &Role::Read(Part::Values));
        }
        if self.questions.target.is_some() {
            return references.are_counterparts(written, stored);
        }
        let mut roles = references.roles(&self.field.collections, written);
        roles.any(|role| matches!(role, Role::Read(_)) && self.has_role(stored, role))
    }

    /// Whether no document has the value of `SET a = word`. Only a write that selects a document pays for the search.
    fn lacks_for_selection(&mut self) -> Result<bool> {
        Ok(!self.evidence.has_selection || !self.has(Reach::All)?)
    }

    /// Whether a word that is read as text is a stored name, and not a value of the field that it is compared with.
    fn is_field_in_quotes(&mut self, beside: Option<&'q Beside>) -> Result<bool> {
        let Use { collections, path, .. } = self.field;
        let reach = if self.evidence.may_have_name(collections, path.prefix(1))? { Reach::Sample } else { Reach::Seen };
        if !self.has(reach)? {
            return Ok(false);
        }
        match beside {
            Some(beside) => Ok(!self.is_value_of(beside, Reach::All)?),
            None => Ok(true),
        }
    }

    /// Whether a word that no document has as a field is a value of the field that it is compared with.
    fn is_text_without_quotes(&mut self, beside: &'q Beside) -> Result<bool> {
        // A sample has the values of a status, but few names of people.
        let reach = if self.field.path.text().starts_with(char::is_uppercase) { Reach::All } else { Reach::Sample };
        Ok(!self.has(Reach::Sample)? && self.is_value_of(beside, reach)? && !self.has(Reach::All)?)
    }

    fn is_value_of(&mut self, beside: &'q Beside, reach: Reach) -> Result<bool> {
        let field = self.field;
        let word = field.path.text();
        let model = self.evidence.model();
        let is_word = move |document: &Bytes| {
            beside
                .path
                .value(model.value(document))
                .is_some_and(|value| value.kind() == Kind::String && value.text() == word)
        };
        let found =
            self.evidence.find(&beside.collections, format_args!("text {word:?} {}", beside.path), reach, is_word)?;
        Ok(found.is_some())
    }

    /// Whether no document has the first name of the path. Unless that resembles a source, one must have the other names.
    fn is_undeclared_qualifier(&mut self) -> Result<bool> {
        let field = self.field;
        let path = &field.path;
        let has_first = move |document: Value<'_>| document.member(path.prefix(1)).is_some();
        if self.find("first", Reach::Sample, has_first)?.is_some() {
            return Ok(false);
        }

        let suspect = if field.role == Role::LikelyQualifier {
            self.find("any", Reach::Sample, |_| true)?
        } else if self.has_role(path.text(), &Role::Assigned) {
            None
        } else {
            self.find("rest", Reach::Sample, move |document| {
                path.names().skip(1).try_fold(document, Value::member).is_some()
            })?
        };
        Ok(suspect.is_some() && self.find("first", Reach::All, has_first)?.is_none())
    }

    fn has_seconds(&mut self) -> Result<bool> {
        let field = self.field;
        let is_large = move |document: Value<'_>| {
            let Some(number) = field.path.value(document).filter(|value| value.kind() == Kind::Number) else {
                return false;
            };
            // A `bson` database may wrap the digits in an object.
            let digits = number.bytes().iter().skip_while(|byte| !byte.is_ascii_digit());
            digits.take_while(|byte| byte.is_ascii_digit()).count() > MAX_DAY_DIGITS
        };
        Ok(self.find("seconds", Reach::Sample, is_large)?.is_some())
    }
}
