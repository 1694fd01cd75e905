//! A method call in mongosh text, and its positional arguments.

use std::collections::VecDeque;

use super::options::{Located, Options};
use crate::dialect::action::Settings;
use crate::dialect::command;
use crate::dialect::operation::IndexChoice;
use crate::dialect::parameters::Dollars;
use crate::dialect::relaxed::{self, Dates, Position};
use crate::dialect::text::{Reader, SourcePosition};
use crate::document::ValueModel;
use crate::document::index::pattern::KeyPattern;
use crate::document::names::quote_truncated;
use crate::document::value::Kind;
use crate::error::Result;
use crate::query::logical::CommandTime;

/// Options that cannot change a result: every write waits for a majority, indexes are built in the background, and
/// large sorts use the disk.
const WITHOUT_EFFECT: [&str; 6] = ["allowDiskUse", "background", "batchSize", "comment", "cursor", "writeConcern"];
pub(super) const BYPASS_VALIDATION: &str = "bypassDocumentValidation";
/// More than any method takes. A long statement could otherwise have millions.
const MAX_ARGUMENTS: usize = 16;

/// A method call. The parser of the method consumes its arguments in order.
pub(super) struct Call {
    pub method: String,
    pub place: SourcePosition,
    arguments: VecDeque<Located>,
    pub model: ValueModel,
    /// The options that the cursor methods after this call have set.
    pub chained: Options,
    /// Set by [`Call::options`].
    pub settings: Settings,
    /// The time that the reader has put in place of `$$NOW`.
    time: CommandTime,
}

impl Call {
    pub fn read(reader: &mut Reader<'_>, method: &str, place: SourcePosition, now_ms: u64) -> Result<Call> {
        if matches!(method, "forEach" | "map" | "filter" | "hasNext" | "next" | "tryNext" | "length") {
            return Err(place.error(relaxed::no_javascript(method)));
        }

        let mut arguments = Vec::new();
        reader.expect('(')?;
        while !reader.take(')') {
            let place = reader.place();
            if arguments.len() == MAX_ARGUMENTS {
                return Err(place.error(format!("{method} has too many arguments")));
            }

            let position = prepare(reader, method, arguments.len());
            arguments.push((place, relaxed::value(reader, Dates { position, now_ms })?));
            if !reader.take(',') && reader.peek() != Some(')') {
                return Err(reader.unexpected("',' or ')'"));
            }
        }
        Ok(Call {
            time: CommandTime { now_ms, cluster_time: None },
            ..Call::of(method, place, arguments, reader.model)
        })
    }

    pub fn of(method: &str, place: SourcePosition, arguments: Vec<Located>, model: ValueModel) -> Call {
        let chained = Options::new(model);
        Call {
            method: method.to_owned(),
            place,
            arguments: arguments.into(),
            model,
            chained,
            settings: Settings::default(),
            time: CommandTime::now(),
        }
    }

    /// A parser for a query, whose views get the time of this call.
    pub fn parser(&self, options: &Options) -> Result<command::Parser> {
        command::Parser::at_time(self.model, options, self.time)
    }

    /// Fails if an argument is left, so that none is ignored.
    pub fn end(&self) -> Result<()> {
        match self.arguments.front() {
            None => Ok(()),
            Some((place, _)) => Err(place.error(format!("{} has too many arguments", self.method))),
        }
    }

    /// A value that the method implies.
    pub fn implied(&self, value: impl Into<serde_json::Value>) -> Located {
        (self.place, value.into().to_string().into_bytes())
    }

    /// The next argument, if it has one of these types.
    pub fn take_if(&mut self, kinds: &[Kind]) -> Option<Located> {
        let (_, json) = self.arguments.front()?;
        if kinds.contains(&self.model.value(json).kind()) { self.arguments.pop_front() } else { None }
    }

    /// The next argument, if there is one. It must have one of these types.
    pub fn optional(&mut self, kinds: &[Kind], wanted: &str) -> Result<Option<Located>> {
        let Some(&(place, _)) = self.arguments.front() else { return Ok(None) };
        self.take_if(kinds).map(Some).ok_or_else(|| place.error(format!("{} takes {wanted} here", self.method)))
    }

    /// The next argument, which must have one of these types.
    pub fn value(&mut self, kinds: &[Kind], wanted: &str) -> Result<Located> {
        self.optional(kinds, wanted)?.ok_or_else(|| self.place.error(format!("{} takes {wanted}", self.method)))
    }

    pub fn object(&mut self) -> Result<Option<Located>> {
        self.optional(&[Kind::Object], "an object")
    }

    pub fn text(&mut self, wanted: &str) -> Result<(SourcePosition, String)> {
        let (place, json) = self.value(&[Kind::String], &format!("{wanted} in quotes"))?;
        Ok((place, self.model.value(&json).text().into_owned()))
    }

    /// The members of the next argument, if there is one, for a command that checks them itself.
    pub fn members(&mut self) -> Result<Options> {
        let object = self.optional(&[Kind::Object], "an object with options")?;
        Ok(object.map_or_else(|| Options::new(self.model), |object| Options::of(&object, self.model)))
    }

    /// The members of the next argument, which must be among `known`, and the options of the cursor methods.
    pub fn options(&mut self, known: &[&str]) -> Result<Options> {
        let place = self.arguments.front().map_or(self.place, |(place, _)| *place);
        let mut options = self.members()?;
        for name in WITHOUT_EFFECT {
            options.remove(name);
        }
        if let Some(name) = options.names().find(|name| !known.contains(name) && *name != "maxTimeMS") {
            return Err(place.error(format!(
                "the option {} of {} is not supported; the options are: {}",
                quote_truncated(name),
                self.method,
                [known, &["maxTimeMS"]].concat().join(", ")
            )));
        }

        options.override_with(&mut self.chained);
        self.settings = Settings {
            time_limit: command::time_limit(&options)?,
            bypasses_validation: command::bypasses_validation(&options, self.model)?,
        };
        Ok(options)
    }

    /// The next argument as the name or the keys of an index.
    pub fn index_choice(&mut self) -> Result<IndexChoice> {
        let index = self.value(&[Kind::String, Kind::Object], "a name or the keys")?;
        index_choice(&index, self.model)
    }
}

pub(super) fn index_choice((place, json): &Located, model: ValueModel) -> Result<IndexChoice> {
    let index = model.value(json);
    if index.kind() == Kind::String {
        return Ok(IndexChoice::Name(index.text().into_owned()));
    }
    KeyPattern::of_json(index).map(IndexChoice::Keys).map_err(|error| place.named_in(error))
}

/// Sets up the reader for argument `n` of a method, and returns the role of that argument.
fn prepare(reader: &mut Reader<'_>, method: &str, n: usize) -> Position {
    let position = match (method, n) {
        ("insert" | "insertOne" | "insertMany", _) | ("replaceOne" | "findOneAndReplace", 1) => Position::Document,
        ("updateOne" | "updateMany" | "findOneAndUpdate", 1) => Position::Update,
        ("bulkWrite" | "findAndModify", 0) => Position::Bulk,
        _ => Position::Query,
    };
    reader.conversions.is_in_filter = position == Position::Query && method != "aggregate";
    reader.is_in_options = match method {
        "findAndModify" => true,
        "bulkWrite" | "deleteOne" | "deleteMany" | "remove" | "findOneAndDelete" => n > 0,
        _ => n == 2,
    };

    // A definition that is stored must not contain the present time in place of `$$NOW`.
    reader.binds_now = !matches!(method, "createView" | "createCollection" | "runCommand" | "adminCommand");
    reader.dollars = match method {
        "insert" | "insertOne" | "insertMany" => Dollars::Plain,
        "findOneAndReplace" if position == Position::Document => Dollars::Plain,
        _ if method == "aggregate" || !reader.binds_now => Dollars::Paths,
        _ => Dollars::Operators,
    };
    position
}
