//! The warnings about a statement's names and operands.

use std::collections::BTreeMap;

use super::probe::{Evidence, Probe};
use super::references::{FieldReference, References, Role};
use super::spelling::equals_ignoring_case;
use crate::document::names::shown;
use crate::document::{CollectionName, DatabaseName};

/// The uses of fields that are checked for one statement.
const MAX_PROBES: usize = 256;
/// The collections whose names are compared with a missing one by edit distance.
const MAX_SUGGESTION_CANDIDATES: usize = 256;

impl References {
    /// The probes whose evidence [`Self::field_warnings`] needs. They may repeat.
    pub fn probes(&self) -> impl Iterator<Item = Probe> {
        self.fields.keys().take(MAX_PROBES).map(Probe::of)
    }

    /// The warnings about fields and operands. A field that is merely absent gets none.
    pub fn field_warnings(&self, evidence: &BTreeMap<Probe, Evidence>) -> Vec<String> {
        let fields = self.fields.keys().take(MAX_PROBES);
        let mut warnings: Vec<String> =
            fields.filter_map(|field| of_field(field, evidence.get(&Probe::of(field))?)).collect();
        warnings.dedup();

        if self.has_non_text_like {
            warnings.push("LIKE matches only text, and an operand is not text: use CAST(... AS TEXT)".to_owned());
        }
        warnings
    }

    /// The warning about a collection that is not among the `existing` ones. The shell and the web UI recognize its
    /// beginning, because they have such a notice of their own.
    pub fn collection_warning(
        &self,
        db: &DatabaseName,
        name: &CollectionName,
        existing: &[CollectionName],
    ) -> Option<String> {
        let existing = existing.iter().filter(|known| *known != name).map(|known| known.as_str());
        let other_case = existing.clone().find(|known| equals_ignoring_case(known, name.as_str()));
        let is_search = self.is_search && self.target.as_ref() != Some(name);
        if other_case.is_none() && !is_search {
            return None;
        }

        let nearest = || jettra_client::nearest(name.as_str(), existing.take(MAX_SUGGESTION_CANDIDATES));
        let suggestion = other_case.or_else(nearest).map(|known| format!("; did you mean {}?", shown(known)));
        let problem = if is_search { "does not exist" } else { "did not exist" };
        Some(format!("collection {} {problem} in {db}{}", shown(name.as_str()), suggestion.unwrap_or_default()))
    }
}

fn of_field(FieldReference { collection, path, role }: &FieldReference, evidence: &Evidence) -> Option<String> {
    let name = || shown(path.text());
    let absence = || format!("no sampled document in {collection} has a field {}", name());
    let mismatch = |stored: &str, given: &str| {
        format!(
            "{} has {stored} in {collection}, but is compared with {given}: use CAST or a value of its type",
            name()
        )
    };
    let is_in_any_case = evidence.is_found || evidence.other_spelling.is_some();
    let is_unknown = evidence.examined > 0 && !is_in_any_case;
    let has_only_other_type = evidence.has_other_type && !evidence.is_found;

    Some(match role {
        Role::Read | Role::Assigned if !evidence.is_found => {
            let stored = shown(evidence.other_spelling.as_ref()?);
            format!("{}, and names are case-sensitive; did you mean {stored}?", absence())
        }
        Role::Quoted if is_unknown => format!("{}, so it is read as NULL: write text in single quotes", absence()),
        Role::InvisibleAlias if is_unknown => {
            format!("{}, and its clause cannot see a column alias: repeat the expression", absence())
        }
        Role::HiddenByAlias if is_in_any_case => {
            format!("{} is read as the column alias, which hides a field of {collection}: rename the alias", name())
        }
        Role::HidesAlias => {
            format!("{} is read as a field of {collection}, not as the alias in another case: rename the alias", name())
        }
        Role::LikeOperand if evidence.is_found => {
            format!("LIKE matches only text, and {} has other values in {collection}: use CAST(... AS TEXT)", name())
        }
        Role::ComparedWithText if has_only_other_type => mismatch("numbers", "text"),
        Role::ComparedWithNumber if has_only_other_type => mismatch("text", "a number"),
        Role::ComparedWithDate if has_only_other_type => mismatch("text", "a date"),
        _ => return None,
    })
}
