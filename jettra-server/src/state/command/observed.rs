//! The results that a transaction observed.

use serde::{Deserialize, Serialize};

use crate::document::filter::LoggedFilter;
use crate::document::path::Path;
use crate::document::path::set::PathSet;
use crate::document::sort::SortPart;
use crate::document::{Collation, Sort, ValueModel};
use crate::error::Result;
use crate::state::model::InsertPosition;

/// A scan that stopped at a longer sort key is validated as if it had not stopped.
const MAX_KEY_BYTES: usize = 1 << 10;

/// Documents of which the same parts were used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObservedValues {
    pub paths: PathSet,
    /// Ids with the [digest](PathSet::digest) of their versions in the snapshot. If the whole document was used, the
    /// digest is empty and any write conflicts.
    pub documents: Vec<(String, String)>,
}

/// A scan, which no further document may match. Its matches are among the [`ObservedValues`].
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ObservedQuery {
    /// Matches at least the documents that the scan's filter matches.
    pub filter: LoggedFilter,
    /// The paths of the scan's filter and sort.
    pub paths: PathSet,
    /// Set if the scan stopped early. Documents after this position do not affect it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<ScanPosition>,
}

/// The position of a document in the order of a scan.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ScanPosition {
    /// The sorted paths before `_id`, each with whether it is descending.
    pub sort: Vec<(String, bool)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<String>,
    /// The hexadecimal order key of the values at those paths.
    pub key: String,
    pub id: String,
    /// The direction of the tiebreaker.
    pub ids_descend: bool,
    /// Set if insertion order breaks the ties.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inserted: Option<InsertPosition>,
}

impl ScanPosition {
    /// The position of a document; `None` if it has no form in the log.
    pub fn of(id: &str, document: &[u8], sort: &Sort) -> Option<ScanPosition> {
        let id_part = sort.parts.iter().find(|part| part.path.is_id());
        // Under a collation, a sort by `_id` is not the order of the stored ids.
        if id_part.is_some() && !sort.collation.is_simple() {
            return None;
        }

        let parts = sort.parts.iter().take_while(|part| !part.path.is_id());
        let mut key = Vec::new();
        parts.clone().for_each(|part| part.push_value(&mut key, sort.model().value(document), &sort.collation));
        (key.len() <= MAX_KEY_BYTES).then(|| ScanPosition {
            sort: parts.map(|part| (part.path.text().to_owned(), part.is_descending)).collect(),
            collation: (!sort.collation.is_simple() && !key.is_empty()).then(|| sort.collation.json().to_owned()),
            key: hex::encode(&key),
            id: id.to_owned(),
            ids_descend: id_part.is_some_and(|part| part.is_descending),
            inserted: None,
        })
    }

    /// The sort that computes [`Self::key`].
    pub(in crate::state) fn parse_sort(&self, model: ValueModel) -> Result<Sort> {
        let mut parts = Vec::with_capacity(self.sort.len());
        for (path, is_descending) in &self.sort {
            parts.push(SortPart { path: Path::parse(path, model)?, is_descending: *is_descending });
        }
        Ok(Sort::new(parts, model).under(Collation::of_text(self.collation.as_deref())?.unwrap_or_default()))
    }

    /// Whether the document with this order key, position and id comes later.
    pub(in crate::state) fn precedes(&self, key: &[u8], inserted: InsertPosition, id: &str) -> bool {
        let tie = (self.inserted.unwrap_or(inserted), self.id.as_str()).cmp(&(inserted, id));
        self.key.cmp(&hex::encode(key)).then(if self.ids_descend { tie.reverse() } else { tie }).is_lt()
    }
}

impl ObservedQuery {
    /// Its approximate size in the log.
    pub fn bytes(&self) -> usize {
        let collation = self.filter.environment.collation.as_ref().map_or(0, String::len);
        let last = self.last.as_ref().map_or(0, |last| {
            let paths: usize = last.sort.iter().map(|(path, _)| path.len()).sum();
            paths + last.collation.as_ref().map_or(0, String::len) + last.key.len() + last.id.len()
        });
        self.filter.json.len() + collation + self.paths.bytes() + last
    }
}
