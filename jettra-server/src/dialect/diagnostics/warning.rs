//! The warnings about a statement's names and operands.

use std::collections::BTreeMap;

use super::probe::{Evidence, Probe};
use super::references::{FieldReference, Guess, References, Role};
use super::spelling::{equals_ignoring_case, is_misspelling};
use super::strictness::Warning;
use crate::document::names::quote_truncated;
use crate::document::value::Kind;
use crate::document::{CollectionName, DatabaseName};

/// The uses of fields that are checked for one statement.
const MAX_FIELDS: usize = 1_024;
/// The unqualified fields of joins that are checked, each in all collections of its join.
const MAX_GUESSES: usize = 64;
/// The collections whose names are compared with a missing one by edit distance.
const MAX_SUGGESTION_CANDIDATES: usize = 256;

const LONE_TEXT_REMEDY: &str = "remove the single quotes, or cast it to TEXT";

impl References {
    /// The probes whose evidence the warnings need. They may repeat.
    pub fn probes(&self) -> impl Iterator<Item = Probe> {
        let of_fields = self.fields.iter().take(MAX_FIELDS).map(Probe::of);
        of_fields.chain(self.guesses.iter().take(MAX_GUESSES).flat_map(probes_of))
    }

    /// The warnings about fields and operands. A field that is merely absent gets none.
    pub fn field_warnings(&self, evidence: &BTreeMap<Probe, Evidence>) -> Vec<Warning> {
        let of_field = |(field, evidence)| Some(about(field, of_field(field, evidence)?));
        let mut warnings: Vec<Warning> = self.with_evidence(evidence).filter_map(of_field).collect();
        warnings.extend(self.guesses.iter().filter_map(|guess| of_guess(guess, evidence)).map(Warning::from));
        warnings.dedup();
        warnings
    }

    /// The warnings that only a strict write gets, because optional fields, new fields and labels may look the same.
    pub fn strict_warnings(&self, evidence: &BTreeMap<Probe, Evidence>) -> Vec<Warning> {
        let of_field = |(field, evidence)| Some(about(field, self.strict_warning(field, evidence)?));
        let mut warnings: Vec<Warning> = self.with_evidence(evidence).filter_map(of_field).collect();
        warnings.dedup();

        let of_text = |text: &String| {
            let name = quote_truncated(text);
            Warning::about(text, format!("{name} is read as text, but there is such a column: {LONE_TEXT_REMEDY}"))
        };
        warnings.extend(self.texts_like_columns.iter().map(of_text));
        warnings
    }

    /// The warnings that reject a statement only at the highest strictness, except those about its comparisons.
    pub fn further_warnings(&self, evidence: &BTreeMap<Probe, Evidence>) -> Vec<Warning> {
        let of_guesses = self.nested_guesses.iter().filter_map(|guess| of_nested_guess(guess, evidence));
        let warnings = of_guesses.map(Warning::from).chain(self.further_warnings.iter().cloned());
        warnings.filter(|warning| !self.confirmations.covers(warning)).collect()
    }

    fn strict_warning(&self, field: &FieldReference, evidence: &Evidence) -> Option<String> {
        let FieldReference { collection, path, role } = field;
        let name = || quote_truncated(path.text());
        let is_assigned = |stored: &str| {
            let mut others = self.fields.iter().filter(|other| other.collection == *collection);
            others.any(|other| other.role == Role::Assigned && other.path.text() == stored)
        };

        match role {
            _ if evidence.is_found => None,
            Role::Read | Role::Assigned if evidence.other_spelling.is_none() => {
                let stored = evidence.similar_spelling.as_ref();
                let stored = stored.filter(|stored| *role == Role::Read || !is_assigned(stored))?;
                Some(format!("{}; did you mean {}?", absence(field), quote_truncated(stored)))
            }
            Role::LoneText if evidence.names.contains(path.text()) => {
                Some(format!("{} is read as text, but {collection} has such a field: {LONE_TEXT_REMEDY}", name()))
            }
            Role::AssignedPath if evidence.has_later_names => Some(format!(
                "{} creates an embedded document in {collection}: its first name is not a qualifier",
                name()
            )),
            _ => None,
        }
    }

    fn with_evidence<'r>(
        &'r self,
        evidence: &'r BTreeMap<Probe, Evidence>,
    ) -> impl Iterator<Item = (&'r FieldReference, &'r Evidence)> {
        self.fields.iter().take(MAX_FIELDS).filter_map(|field| Some((field, evidence.get(&Probe::of(field))?)))
    }

    /// The warning about a collection that is not among the `existing` ones. The shell and the web UI recognize its
    /// beginning, because they have such a notice of their own.
    pub fn collection_warning(
        &self,
        db: &DatabaseName,
        name: &CollectionName,
        existing: &[CollectionName],
        is_strict: bool,
    ) -> Option<Warning> {
        let existing = existing.iter().filter(|known| *known != name).map(|known| known.as_str());
        let other_case = existing.clone().find(|known| equals_ignoring_case(known, name.as_str()));
        let mut candidates = existing.take(MAX_SUGGESTION_CANDIDATES);

        let is_search = self.is_search && self.target.as_ref() != Some(name);
        let meant = match other_case {
            None if is_search => jettra_client::nearest(name.as_str(), candidates),
            None => Some(candidates.find(|known| is_strict && is_misspelling(name.as_str(), known))?),
            found => found,
        };

        let suggestion = meant.map(|known| format!("; did you mean {}?", quote_truncated(known))).unwrap_or_default();
        let problem = if is_search || is_strict { "does not exist" } else { "did not exist" };
        let text = format!("collection {} {problem} in {db}{suggestion}", quote_truncated(name.as_str()));
        Some(Warning::about(name.as_str(), text))
    }
}

fn probes_of(guess: &Guess) -> impl Iterator<Item = Probe> {
    guess.collections.iter().map(|collection| Probe::for_field(collection, &guess.path))
}

/// The sample also has the last documents, which may show that the field has been added to a second collection.
fn of_guess(guess: &Guess, evidence: &BTreeMap<Probe, Evidence>) -> Option<String> {
    let has_field = |probe: &Probe| evidence.get(probe).is_some_and(|evidence| evidence.is_found);
    let mut owners: Vec<String> =
        probes_of(guess).filter(has_field).map(|probe| probe.collection.to_string()).collect();
    owners.extend(guess.is_column.then(|| "a subquery".to_owned()));

    let [one, other, ..] = &owners[..] else { return None };
    let name = quote_truncated(guess.path.text());
    Some(format!(
        "{name} occurs in {one} and in {other}, and the first documents have decided between them: qualify it"
    ))
}

/// A field that no source has in its first documents belongs to an enclosing query.
fn of_nested_guess(guess: &Guess, evidence: &BTreeMap<Probe, Evidence>) -> Option<String> {
    let found = |probe: Probe| Some((evidence.get(&probe).filter(|evidence| evidence.is_found)?, probe.collection));
    let owners: Vec<_> = probes_of(guess).filter_map(found).collect();
    let (_, owner) = owners.first().filter(|_| owners.iter().all(|(evidence, _)| evidence.is_found_late))?;

    let name = quote_truncated(guess.path.text());
    Some(format!(
        "{name} occurs only in later documents of {owner}, so it is read from the enclosing query: qualify it"
    ))
}

fn about(field: &FieldReference, text: String) -> Warning {
    match field.role.expected_type() {
        Some(expected) => Warning::about(format!("{} with {expected}", field.path.text()), text),
        None => Warning::about(field.path.text(), text),
    }
}

fn absence(field: &FieldReference) -> String {
    format!("no sampled document in {} has a field {}", field.collection, quote_truncated(field.path.text()))
}

fn of_field(field: &FieldReference, evidence: &Evidence) -> Option<String> {
    if field.role.is_about_type() { of_type(field, evidence) } else { of_name(field, evidence) }
}

fn of_name(field: &FieldReference, evidence: &Evidence) -> Option<String> {
    let FieldReference { collection, path, role } = field;
    let name = || quote_truncated(path.text());
    let first = path.names().next().unwrap_or_default();
    let is_in_any_case = evidence.is_found || evidence.other_spelling.is_some();
    let is_unknown = evidence.examined > 0 && !is_in_any_case;
    let stored_name = || evidence.names.iter().find(|stored| equals_ignoring_case(stored, first));

    Some(match role {
        Role::Read | Role::Assigned if !evidence.is_found => {
            let stored = quote_truncated(evidence.other_spelling.as_ref()?);
            format!("{}, and names are case-sensitive; did you mean {stored}?", absence(field))
        }
        Role::Quoted if is_unknown => format!("{}, so it is read as NULL: write text in single quotes", absence(field)),
        Role::DoubleQuotedText => {
            let stored = quote_truncated(stored_name()?);
            format!("{} is read as text, but {collection} has a field {stored}: use single quotes or backticks", name())
        }
        Role::SingleQuotedText if stored_name().is_some() => {
            format!("{} is read as text, but {collection} has such a field: remove the single quotes", name())
        }
        Role::Keyword if is_unknown => {
            format!("{}, and the word is not a keyword here: it is read as NULL", absence(field))
        }
        Role::SourceName if is_unknown => {
            format!("{}, so it is read as NULL and not as a row: name a field, such as {path}._id", absence(field))
        }
        Role::LikelyQualifier | Role::PossibleQualifier
            if is_unknown && (*role == Role::LikelyQualifier || evidence.has_later_names) =>
        {
            let first = quote_truncated(first);
            format!(
                "{first} is neither a source of the statement nor a sampled field of {collection}, so {} is NULL",
                name()
            )
        }
        Role::HiddenBySource if evidence.is_found => {
            format!(
                "{} is read as the enclosing source, which hides a field of {collection}: rename the source",
                name()
            )
        }
        Role::InvisibleAlias if is_unknown => {
            format!("{}, and its clause cannot see a column alias: repeat the expression", absence(field))
        }
        Role::HiddenByAlias if is_in_any_case => {
            format!("{} is read as the column alias, which hides a field of {collection}: rename the alias", name())
        }
        Role::HidesAlias => {
            format!("{} is read as a field of {collection}, not as the alias in another case: rename the alias", name())
        }
        _ => return None,
    })
}

fn of_type(FieldReference { collection, path, role }: &FieldReference, evidence: &Evidence) -> Option<String> {
    let name = || quote_truncated(path.text());
    let stored = evidence.other_type.filter(|_| !evidence.is_found);
    let stored = stored.map(|kind| if kind == Kind::Number { "numbers" } else { "text" });
    let mismatch = |given: &str| {
        let stored = stored?;
        Some(format!(
            "{} has {stored} in {collection}, but is compared with {given}: use CAST or a value of its type",
            name()
        ))
    };

    match role {
        Role::LikeOperand if evidence.is_found => Some(format!(
            "LIKE matches only text, and {} has other values in {collection}: use CAST(... AS TEXT)",
            name()
        )),
        Role::BesideInterval if evidence.is_found => Some(format!(
            "{} has numbers in {collection}, to which an interval is added as days: convert seconds since 1970 with \
             TO_TIMESTAMP, or days with CAST(... AS INTERVAL)",
            name()
        )),
        Role::ArrayOperand => {
            Some(format!("ANY matches only the elements of an array, and {} has {} in {collection}", name(), stored?))
        }
        Role::ComparedWithText => mismatch("text"),
        Role::ComparedWithNumber => mismatch("a number"),
        Role::ComparedWithDate => mismatch("a date"),
        _ => None,
    }
}
