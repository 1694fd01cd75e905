//! The collections and fields that a statement names.

use std::collections::{BTreeMap, BTreeSet};

use super::strictness::{Confirmations, Warning};
use crate::dialect::comparisons::Assignment;
use crate::dialect::text::SourcePosition;
use crate::document::CollectionName;
use crate::document::path::Path;

/// The names of one SQL statement, including its subqueries. The length of the statement limits their number.
#[derive(Debug, Default)]
pub struct References {
    /// The collections that the statement reads or writes.
    pub collections: BTreeSet<CollectionName>,
    /// Whether the statement searches its collections. Otherwise it creates a missing one.
    pub is_search: bool,
    /// The warnings that need no documents.
    pub warnings: BTreeSet<String>,
    /// Like `warnings`, for those that reject a statement only at the highest strictness.
    pub(in crate::dialect) further_warnings: BTreeSet<Warning>,
    pub confirmations: Confirmations,
    pub(in crate::dialect) assignments: Vec<Assignment>,
    /// The collection of an `INSERT`, which is created even if the statement searches others.
    pub(in crate::dialect) target: Option<CollectionName>,
    pub(in crate::dialect) fields: BTreeSet<FieldReference>,
    pub(in crate::dialect) guesses: BTreeSet<Guess>,
    /// The guesses in subqueries, which fall back on an enclosing query.
    pub(in crate::dialect) nested_guesses: BTreeSet<Guess>,
    /// For a write, the texts of [`Role::LoneText`] that are the names of columns of a derived table.
    pub(in crate::dialect) texts_like_columns: BTreeSet<String>,
    /// For a write, the fields that it reads, each with the place of its first occurrence.
    pub(in crate::dialect) reads: BTreeMap<SourceField, SourcePosition>,
    /// The references with [`Role::HiddenBySource`], each with the place of its first occurrence.
    pub(in crate::dialect) hidden: BTreeMap<FieldReference, SourcePosition>,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct FieldReference {
    pub collection: CollectionName,
    pub path: Path,
    pub role: Role,
}

/// A field of a source, whose rows may be documents of several collections.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceField {
    pub collections: Vec<CollectionName>,
    pub path: Path,
    /// Whether the source is the target of the write, rather than a source of a query inside it.
    pub is_own: bool,
    /// Whether `RETURNING` reads it, which decides nothing about the write.
    pub is_returned: bool,
}

/// An unqualified field of a join.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Guess {
    pub path: Path,
    pub collections: Vec<CollectionName>,
    /// Whether a derived table of the join has such a column.
    pub is_column: bool,
}

/// A way in which a statement uses a field. One occurrence may have several roles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Read,
    /// A target of `SET` or `INSERT`.
    Assigned,
    /// A double-quoted word that is read as a field.
    Quoted,
    /// A double-quoted word that is read as text.
    DoubleQuotedText,
    /// Text that is tested although no field is.
    SingleQuotedText,
    /// In a write, text in a place where a field is more usual. Only strict mode warns.
    LoneText,
    /// A target of `SET` or `INSERT` with several names. Only strict mode warns.
    AssignedPath,
    /// A word that has a meaning of its own in other databases.
    Keyword,
    /// The name of a source, which is read as a field.
    SourceName,
    /// A path whose first name resembles a qualifier.
    LikelyQualifier,
    /// Any other path with several names.
    PossibleQualifier,
    /// The first name of a path is read as a source of an enclosing query.
    HiddenBySource,
    /// The name is read as a column of the `SELECT`, where SQLite prefers a field.
    HiddenByAlias,
    /// The name is read as a field, where SQLite prefers an alias in another case.
    HidesAlias,
    /// The name is an alias in another case, in a clause that sees no aliases.
    InvisibleAlias,
    LikeOperand,
    ArrayOperand,
    /// An interval is added to it or subtracted from it.
    BesideInterval,
    ComparedWithText,
    ComparedWithNumber,
    ComparedWithDate,
}

impl Role {
    /// The type that the statement expects of the field; `None` if the role concerns its name.
    pub fn expected_type(self) -> Option<&'static str> {
        match self {
            Role::LikeOperand | Role::ComparedWithText => Some("text"),
            Role::ArrayOperand => Some("array"),
            Role::BesideInterval => Some("interval"),
            Role::ComparedWithNumber => Some("number"),
            Role::ComparedWithDate => Some("date"),
            _ => None,
        }
    }

    /// Whether it concerns the type of a field rather than its name.
    pub fn is_about_type(self) -> bool {
        self.expected_type().is_some()
    }
}
