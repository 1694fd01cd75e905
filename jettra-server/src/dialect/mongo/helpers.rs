//! The helpers that stand for a database command, such as `db.stats()`.

use super::call::Call;
use super::options::Options;
use super::target::Target;
use crate::dialect::action::{Action, Catalog, DatabaseCommand};
use crate::dialect::command::Arguments;
use crate::dialect::operation::{CollectionChange, Statement};
use crate::document::CollectionName;
use crate::document::value::Kind;
use crate::error::Result;

const ADMIN: &str = "admin";

/// The command `{name: operand, ...options}`.
pub(super) fn delegate(
    database: &str,
    name: &str,
    operand: impl Into<serde_json::Value>,
    options: &Options,
    result_path: &'static [&'static str],
) -> Action {
    let json = options.to_document(Some((name, operand.into().to_string().as_bytes())));
    Action::Command(DatabaseCommand { database: database.to_owned(), json, result_path, model: options.option_model() })
}

pub(super) fn constant(text: &str) -> Result<Action> {
    Ok(Action::Constant(serde_json::Value::from(text).to_string().into_bytes()))
}

/// `runCommand` and `adminCommand`.
pub(super) fn run_command(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    let is_admin = call.method == "adminCommand";
    let database = if is_admin { ADMIN } else { catalog.database };
    let argument = call.value(&[Kind::Object, Kind::String], "a command")?;
    let command = call.model.value(&argument.1);
    if command.kind() == Kind::String {
        return Ok(delegate(database, &command.text(), 1, &Options::new(call.model), &[]));
    }

    let Some((name, operand)) = command.members().next() else {
        return Err(argument.0.error(format!("{} takes a command such as {{ping: 1}}", call.method)));
    };
    if name != "collMod" || is_admin {
        let json = argument.1.clone();
        return Ok(Action::Command(DatabaseCommand {
            database: database.to_owned(),
            json,
            result_path: &[],
            model: call.model,
        }));
    }

    // As a statement, `collMod` has more options than the command, and returns a summary.
    let collection = CollectionName::parse(&operand.text()).map_err(|error| argument.0.named_in(error))?;
    let mut changes = Options::of(&argument, call.model);
    changes.remove("collMod");
    Ok(Statement::ChangeCollection { collection, change: CollectionChange::Alter(changes.to_document(None)) }.into())
}

/// A command about the node or the cluster, whose options are the only argument.
pub(super) fn administer(call: &mut Call, name: &str, result_path: &'static [&'static str]) -> Result<Action> {
    Ok(delegate(ADMIN, name, 1, &call.members()?, result_path))
}

/// The options of a command, or the shorthand that gives only the option `name`.
fn options_or(call: &mut Call, name: &str, kinds: &[Kind]) -> Result<Options> {
    let Some(value) = call.take_if(kinds) else { return call.members() };
    let mut options = Options::new(call.model);
    options.set(name, value);
    Ok(options)
}

/// Checks an optional last argument. It has no effect, since every write waits for a majority.
pub(super) fn write_concern(call: &mut Call) -> Result<()> {
    let concern = call.members()?;
    if concern.names().all(|name| matches!(name, "w" | "j" | "wtimeout" | "wtimeoutMS" | "writeConcern")) {
        return Ok(());
    }
    Err(call.place.error(format!("the last argument of {} must be a write concern such as {{w: 1}}", call.method)))
}

/// A command that changes a whole database and has no options.
pub(super) fn change_database(call: &mut Call, catalog: Catalog<'_>, name: &str) -> Result<Action> {
    write_concern(call)?;
    Ok(delegate(catalog.database, name, 1, &Options::new(call.model), &[]))
}

pub(super) fn database_statistics(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    Ok(delegate(catalog.database, "dbStats", 1, &options_or(call, "scale", &[Kind::Number])?, &[]))
}

pub(super) fn current_operations(call: &mut Call, _: Catalog<'_>) -> Result<Action> {
    Ok(delegate(ADMIN, "currentOp", 1, &options_or(call, "$all", &[Kind::True, Kind::False])?, &[]))
}

pub(super) fn kill_operation(call: &mut Call, _: Catalog<'_>) -> Result<Action> {
    let mut options = Options::new(call.model);
    options.set("op", call.value(&[Kind::String], "an opid in quotes")?);
    Ok(delegate(ADMIN, "killOp", 1, &options, &[]))
}

pub(super) fn profiling_status(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    Ok(delegate(catalog.database, "profile", -1, &Options::new(call.model), &[]))
}

pub(super) fn step_down(call: &mut Call, _: Catalog<'_>) -> Result<Action> {
    // The node stays electable, so the duration has no effect.
    call.optional(&[Kind::Number], "seconds")?;
    Ok(delegate(ADMIN, "replSetStepDown", 60, &options_or(call, "secondaryCatchUpPeriodSecs", &[Kind::Number])?, &[]))
}

/// `stats`, and the methods that return one of its fields.
pub(super) fn statistics(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let path: &[&str] = match &*call.method {
        "dataSize" => &["size"],
        "storageSize" => &["storageSize"],
        "totalIndexSize" => &["totalIndexSize"],
        "totalSize" => &["totalSize"],
        "isCapped" => &["capped"],
        _ => &[],
    };
    let options = options_or(call, "scale", &[Kind::Number])?;
    Ok(delegate(target.catalog.database, "collStats", target.collection.as_str(), &options, path))
}

pub(super) fn latencies(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let has_histograms = call.options(&["histograms"])?.is_set("histograms")?;
    let pipeline = serde_json::json!([
        { "$collStats": { "latencyStats": { "histograms": has_histograms } } },
        { "$unset": ["count", "storageStats"] },
    ]);

    let mut options = Options::new(call.model);
    options.set("pipeline", call.implied(pipeline));
    Ok(delegate(target.catalog.database, "aggregate", target.collection.as_str(), &options, &["cursor", "firstBatch"]))
}

pub(super) fn validate(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let options = options_or(call, "full", &[Kind::True, Kind::False])?;
    Ok(delegate(target.catalog.database, "validate", target.collection.as_str(), &options, &[]))
}

pub(super) fn convert_to_capped(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let mut options = Options::new(call.model);
    options.set("size", call.value(&[Kind::Number], "a size in bytes")?);
    Ok(delegate(target.catalog.database, "convertToCapped", target.collection.as_str(), &options, &[]))
}
