//! The result of parsing a statement.

use std::time::Duration;

use super::checks::{AliasCandidate, AliasDecisions, Checker, Checks};
use super::command::Indexes;
use super::operation::Statement;
use super::scalar::ConstantBudget;
use crate::document::{CollectionName, ValueModel};

/// A parsed statement.
pub struct Parsed {
    pub value: Action,
    /// Whether the text has an ObjectId, a UUID or a date that a `json` database stores as a string.
    pub loses_types: bool,
    /// The checks of an SQL statement that searches no documents. Other statements run their own.
    pub checks: Checks,
}

/// The work that a statement requests.
pub enum Action {
    Operation(Box<Statement>, Settings),
    Command(DatabaseCommand),
    /// The result as JSON, which needs no data.
    Constant(Vec<u8>),
    /// The statement has a hint, and must be parsed again with the indexes of this collection in its [`Catalog`].
    NeedsIndexes(CollectionName),
    /// The statement must be parsed again with decisions about these names in its [`Catalog`].
    NeedsAliases(Vec<AliasCandidate>),
}

impl From<Statement> for Action {
    fn from(statement: Statement) -> Self {
        Action::Operation(Box::new(statement), Settings::default())
    }
}

/// The options of a statement that apply to its request.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Settings {
    pub time_limit: Option<Duration>,
    pub bypasses_validation: bool,
}

/// One of MongoDB's commands, as a driver would send it. It is not `Debug`, because it may contain a password.
pub struct DatabaseCommand {
    pub database: String,
    /// Extended JSON, whatever the model of the database.
    pub json: Vec<u8>,
    /// The path of the statement's result in the reply.
    pub result_path: &'static [&'static str],
    /// The value model of the result.
    pub model: ValueModel,
}

/// The parts of the catalog that a statement may refer to.
#[derive(Clone, Copy, Default)]
pub struct Catalog<'a> {
    /// The name of the statement's database.
    pub database: &'a str,
    pub indexes: Option<&'a Indexes>,
    /// The decisions so far; `None` if the caller cannot make any.
    pub aliases: Option<&'a AliasDecisions>,
    /// `None` if the statement does not run on a node.
    pub checker: Option<&'a Checker>,
    /// `None` if the constants of the statement have been paid for.
    pub constants: Option<&'a dyn ConstantBudget>,
}

/// The inputs of the parser other than a statement and its parameters.
#[derive(Debug, Clone, Copy)]
pub struct Environment {
    /// The value of `new Date()`, in milliseconds since 1970.
    pub now_ms: u64,
    pub model: ValueModel,
}
