//! The statements that keep their meaning if they are split.

use crate::dialect::{Action, Change, Modification, Settings, Statement};
use crate::document::CollectionName;
use crate::error::{Error, Result};

/// An update or a delete that treats each of its matches alone.
pub(super) struct Divisible {
    pub collection: CollectionName,
    pub modification: Modification,
    pub settings: Settings,
}

impl Divisible {
    /// # Errors
    /// `bad_request` for any other statement.
    pub fn of(action: Action) -> Result<Divisible> {
        let other = || indivisible("only UPDATE, DELETE, updateMany and deleteMany can be split", "run it as usual");
        let Action::Operation(statement, settings) = action else { return Err(other()) };

        match *statement {
            Statement::Modify { modification, .. } if modification.condition.has_subqueries() => Err(indivisible(
                "its subquery could have another result in each step",
                "run the subquery first, and pass its result as a parameter",
            )),
            Statement::Modify { collection, modification } if modification.is_many => {
                Ok(Divisible { collection, modification: *modification, settings })
            }
            Statement::Returning(write, _) if matches!(*write, Statement::Modify { .. }) => {
                Err(indivisible("a repeated step cannot return its rows", "remove RETURNING"))
            }
            _ => Err(other()),
        }
    }

    /// A digest of the values that the parser has put into the filter and the change. SQL generates none but the time.
    pub fn constants(&self) -> blake3::Hash {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.modification.condition.filter().to_json());
        match &self.modification.change {
            Some(Change::Operators(json) | Change::Replacement(json) | Change::Pipeline(json)) => hasher.update(json),
            Some(Change::Filtered { operators, array_filters }) => hasher.update(operators).update(array_filters),
            Some(Change::Assignments(_)) | None => &mut hasher,
        }
        .finalize()
    }

    /// Every step parses the text again, so it must have the [constants](Self::constants) of another parse.
    pub fn check_constants(&self, other: &blake3::Hash) -> Result<()> {
        if self.constants() == *other {
            return Ok(());
        }
        Err(indivisible(
            "a generated value, such as ObjectId() or UUID(), would differ in each step",
            "write the value itself",
        ))
    }
}

pub(super) fn indivisible(reason: &str, remedy: &str) -> Error {
    Error::bad_request(format!("the statement cannot run in steps, because {reason}; nothing was written: {remedy}"))
}
