//! The collections and fields that a statement names.

use std::collections::{BTreeMap, BTreeSet};

use crate::dialect::text::Place;
use crate::document::CollectionName;
use crate::document::path::Path;

/// The names of one SQL statement, including its subqueries. The length of the statement limits their number.
#[derive(Debug, Default)]
pub struct References {
    /// The collections that the statement reads or writes.
    pub collections: BTreeSet<CollectionName>,
    /// Whether the statement searches its collections. Otherwise it creates a missing one.
    pub is_search: bool,
    /// The collection of an `INSERT`, which is created even if the statement searches others.
    pub(in crate::dialect) target: Option<CollectionName>,
    /// Each use of a field, with the place of its first occurrence.
    pub(in crate::dialect) fields: BTreeMap<FieldReference, Place>,
    /// Whether an operand of `LIKE` is a constant or a computed value that is never text.
    pub(in crate::dialect) has_non_text_like: bool,
}

impl References {
    /// Whether there is nothing to check, as for a statement in another language.
    pub fn is_empty(&self) -> bool {
        self.collections.is_empty() && !self.has_non_text_like
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldReference {
    pub collection: CollectionName,
    pub path: Path,
    pub role: Role,
}

/// A way in which a statement uses a field. One occurrence may have several roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Read,
    /// A target of `SET` or `INSERT`.
    Assigned,
    /// A double-quoted word that is read as a field.
    Quoted,
    /// The name is read as a column of the `SELECT`, where SQLite prefers a field.
    HiddenByAlias,
    /// The name is read as a field, where SQLite prefers an alias in another case.
    HidesAlias,
    /// The name is an alias in another case, in a clause that sees no aliases.
    InvisibleAlias,
    LikeOperand,
    ComparedWithText,
    ComparedWithNumber,
    ComparedWithDate,
}
