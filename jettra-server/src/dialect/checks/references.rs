//! The collections and fields that a statement names.

use std::collections::BTreeSet;

use super::findings::Finding;
use crate::dialect::scalar::Scalar;
use crate::dialect::text::SourcePosition;
use crate::document::CollectionName;
use crate::document::path::Path;

/// The uses of fields that are checked for one statement, and the findings of its syntax.
const MAX_USES: usize = 1_024;
/// The operands of one expression that are searched for counterparts, and the pairs that are kept.
const MAX_COUNTERPARTS: usize = 16;

/// The names of one SQL statement, including its subqueries.
#[derive(Debug, Default)]
pub(in crate::dialect) struct References {
    pub collections: BTreeSet<CollectionName>,
    /// The assignments of `SET`.
    pub(super) assignments: Vec<(Path, Scalar)>,
    pub(super) uses: Vec<Use>,
    /// The findings that need no documents.
    pub(super) findings: Vec<Finding>,
    /// Fields that a write treats alike, as in `COALESCE(a, b)` or `a = 1 OR b = 1`.
    counterparts: Vec<[Path; 2]>,
}

/// One way in which a statement uses a name.
#[derive(Debug)]
pub(in crate::dialect) struct Use {
    /// The rows of a source may be documents of several collections.
    pub collections: Vec<CollectionName>,
    pub path: Path,
    pub role: Role,
    pub place: SourcePosition,
}

/// A stored field, such as the one that a word is compared with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::dialect) struct Beside {
    pub collections: Vec<CollectionName>,
    pub path: Path,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Part {
    /// The columns of a `SELECT`, or the values of `SET`.
    Values,
    Condition,
    Other,
}

/// One occurrence of a name may have several roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::dialect) enum Role {
    Read(Part),
    /// A target of `SET` or `INSERT`.
    Assigned,
    /// A double-quoted word that is read as text.
    DoubleQuotedText(Option<Beside>),
    /// Text in a place where a field is more usual.
    SingleQuotedText(Option<Beside>),
    /// Text that is a column without an alias.
    Label,
    /// A double-quoted word that is read as a field, although it begins as few names do.
    QuotedValue,
    /// `a = word`, read as a field.
    BareOperand(Beside),
    /// `SET a = word`, read as a field.
    BareValue,
    /// A word that has a meaning of its own in other databases.
    Keyword,
    /// The alias of a source, which is read as a field.
    SourceName,
    /// A path whose first name resembles a source.
    LikelyQualifier,
    /// A path whose first name is short or begins the name of a source.
    PossibleQualifier,
    /// A path whose first name is read as a source of an enclosing query.
    HiddenBySource,
    /// The name is read as a column of the `SELECT`, where SQLite prefers a field.
    HiddenByAlias,
    /// The name is read as a field, where SQLite prefers an alias in another case.
    HidesAlias,
    /// The name of a column alias, in a clause that sees no aliases.
    InvisibleAlias,
    /// An unqualified field of a join, which the first documents of this source lack.
    Overlooked,
    /// An interval is added to it or subtracted from it.
    BesideInterval,
}

impl Use {
    /// The words by which a statement confirms it.
    pub(super) fn subject(&self) -> String {
        match self.role {
            Role::BesideInterval => format!("{} with interval", self.path),
            _ => self.path.to_string(),
        }
    }
}

impl References {
    pub fn add_use(&mut self, new: Use) {
        let is_same =
            |known: &Use| known.path == new.path && known.role == new.role && known.collections == new.collections;
        if self.uses.len() < MAX_USES && !new.collections.is_empty() && !self.uses.iter().any(is_same) {
            self.uses.push(new);
        }
    }

    pub fn add_finding(&mut self, finding: Finding) {
        if self.findings.len() < MAX_USES && !self.findings.iter().any(|known| known.subject == finding.subject) {
            self.findings.push(finding);
        }
    }

    pub fn add_assignment(&mut self, path: &Path, value: &Scalar) {
        self.add_counterparts(value);
        self.assignments.push((path.clone(), value.clone()));
    }

    /// Recursion is limited by the depth of expressions, which the binder checks.
    pub(super) fn add_counterparts(&mut self, scalar: &Scalar) {
        let operands = scalar.operands();
        operands.iter().for_each(|operand| self.add_counterparts(operand));

        let operands = &operands[..operands.len().min(MAX_COUNTERPARTS)];
        for (position, one) in operands.iter().enumerate() {
            for (one, other) in operands[..position].iter().filter_map(|other| differing_fields(one, other)) {
                if super::spelling::may_be_confused(one.text(), other.text())
                    && self.counterparts.len() < MAX_COUNTERPARTS
                {
                    self.counterparts.push([one.clone(), other.clone()]);
                }
            }
        }
    }

    pub(super) fn are_counterparts(&self, one: &str, other: &str) -> bool {
        self.counterparts
            .iter()
            .map(|pair| pair.each_ref().map(Path::text))
            .any(|pair| pair == [one, other] || pair == [other, one])
    }

    /// The roles of a path in these collections.
    pub(super) fn roles<'r>(
        &'r self,
        collections: &'r [CollectionName],
        path: &'r str,
    ) -> impl Iterator<Item = &'r Role> {
        let uses = self.uses.iter().filter(move |known| known.path.text() == path && known.collections == collections);
        uses.map(|known| &known.role)
    }
}

/// The fields of two expressions that differ in nothing else.
fn differing_fields<'s>(one: &'s Scalar, other: &'s Scalar) -> Option<(&'s Path, &'s Path)> {
    let is_same_operation = match (one, other) {
        (Scalar::Field { path: one, .. }, Scalar::Field { path: other, .. }) => return Some((one, other)),
        (Scalar::Test(one, _), Scalar::Test(other, _)) => one == other,
        (Scalar::Call(one, _), Scalar::Call(other, _)) => one == other,
        _ => false,
    };

    let (one, one_rest) = one.operands().split_first()?;
    let (other, other_rest) = other.operands().split_first()?;
    if is_same_operation && one_rest == other_rest { differing_fields(one, other) } else { None }
}
