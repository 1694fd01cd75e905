//! The arguments that several commands share.

use std::time::Duration;

use super::arguments::{Argument, Arguments, Usage};
use crate::document::value::Kind;
use crate::document::value::private_keys;
use crate::document::{Collation, Filter, Sort, ValueModel};
use crate::error::Result;
use crate::query::logical::{CommandTime, FindProjection, Variables};
use crate::sys::blocking::off_runtime;

/// A `let` of this size that has only scalars is evaluated on the calling thread.
const MAX_SCALAR_LET_BYTES: usize = 4 << 10;

/// Parses arguments in the value model of a database, with the variables of a command's `let`.
pub struct Parser {
    pub model: ValueModel,
    pub variables: Variables,
}

impl Parser {
    pub fn new(model: ValueModel, command: &dyn Arguments) -> Result<Parser> {
        Parser::at_time(model, command, CommandTime::now())
    }

    /// A parser with given values of `$$NOW` and `$$CLUSTER_TIME`.
    pub fn at_time(model: ValueModel, command: &dyn Arguments, time: CommandTime) -> Result<Parser> {
        let variables = if command.has("let") {
            evaluate_let(command, model, time).map_err(|error| command.locate("let", error))?
        } else {
            Variables::built_in(time, model)
        };
        Ok(Parser { model, variables })
    }

    pub fn filter(&self, fields: &dyn Arguments, name: &str) -> Result<Filter> {
        let json = self.variables.bind_filter(fields.to_object(name, Usage::Query(self.model))?)?;
        Filter::parse(&json, self.model).map_err(|error| fields.locate(name, error))
    }

    pub fn projection(&self, fields: &dyn Arguments, name: &str) -> Result<FindProjection> {
        if !fields.has(name) {
            return Ok(FindProjection::whole(self.model));
        }
        let json = self.variables.bind_projection(fields.to_object(name, Usage::Query(self.model))?)?;
        FindProjection::of_json(self.model.value(&json)).map_err(|error| fields.locate(name, error))
    }

    /// The argument `sort`. Without it, a `$natural` hint stands for that sort.
    pub fn sort(&self, fields: &dyn Arguments) -> Result<Sort> {
        let model = fields.option_model();
        let mut json = fields.to_object("sort", Usage::Option)?;
        if json == b"{}" && fields.argument("hint") == Some(Argument::Document) {
            let hint = fields.to_object("hint", Usage::Option)?;
            if model.value(&hint).member("$natural").is_some() {
                json = hint;
            }
        }

        let sort = Sort::of_query(model.value(&json)).map_err(|error| fields.locate("sort", error))?;
        Ok(sort.in_model(self.model))
    }
}

fn evaluate_let(command: &dyn Arguments, model: ValueModel, time: CommandTime) -> Result<Variables> {
    let json = command.to_object("let", Usage::Query(model))?;
    private_keys::check(&json)?;
    let definitions = model.value(&json);
    let evaluate = || Variables::parse(definitions, time);

    // Even a short expression can take long.
    let is_scalar = json.len() <= MAX_SCALAR_LET_BYTES
        && definitions.members().all(|(_, value)| !matches!(value.kind(), Kind::Object | Kind::Array));
    if is_scalar { evaluate() } else { off_runtime(evaluate) }
}

/// The argument `collation`; `None` for the default of the collection.
pub fn collation(fields: &dyn Arguments) -> Result<Option<Collation>> {
    let Some(json) = fields.to_json("collation", Usage::Option)? else { return Ok(None) };
    Collation::parse(fields.option_model().value(&json)).map_err(|error| fields.locate("collation", error))
}

/// The argument `maxTimeMS`, for which 0 means no limit.
pub fn time_limit(fields: &dyn Arguments) -> Result<Option<Duration>> {
    Ok(fields.count("maxTimeMS")?.filter(|ms| *ms > 0).map(|ms| Duration::from_millis(ms as u64)))
}
