//! The result of parsing a statement.

use std::time::Duration;

use super::command::Indexes;
use super::operation::Statement;
use crate::document::{CollectionName, ValueModel};

/// The work that a statement requests.
pub enum Action {
    Operation(Box<Statement>, Settings),
    Command(DatabaseCommand),
    /// The result as JSON, which needs no data.
    Constant(Vec<u8>),
    /// The statement has a hint, and must be parsed again with the indexes of this collection in its [`Catalog`].
    NeedsIndexes(CollectionName),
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
}
