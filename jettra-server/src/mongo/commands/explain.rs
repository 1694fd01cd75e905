//! The `explain` command: parses the command inside it, and replies in MongoDB's format.

use bson::RawBsonRef;

use super::arguments::admit;
use super::hint::hinted_index;
use super::plan_stages::{Stages, count};
use super::{read, write};
use crate::dialect::command::{self, Hint, Parser};
use crate::dialect::{Operation, Statement};
use crate::document::CollectionName;
use crate::document::extended::Typed;
use crate::document::parsing::context::cut;
use crate::document::value::Value;
use crate::error::{Error, Result};
use crate::mongo::encode::Writer;
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::fields::{Fields, missing};
use crate::mongo::frame::MAX_DOCUMENTS;
use crate::mongo::request::{self, Reply, Request};
use crate::query::logical::Operator;
use crate::service::catalog::indexes;

const MAX_BYTES_BEFORE_TRIALS: usize = 256 << 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verbosity {
    Plans,
    Statistics,
    Trials,
}

/// Whether the command is explained even with an unknown option, or an invalid hint or projection.
pub fn is_lenient(command: &str) -> bool {
    command == "find"
}

pub async fn explain(request: &Request<'_>) -> Result<Reply> {
    let command = request.fields.first().and_then(|(_, command)| command.as_document());
    let command = Fields::of(command.ok_or_else(|| fail(Cause::TYPE_MISMATCH, "explain takes a command"))?)?;
    let verbosity = match request.fields.get("verbosity").and_then(RawBsonRef::as_str) {
        Some("queryPlanner") => Verbosity::Plans,
        Some("executionStats") => Verbosity::Statistics,
        _ => Verbosity::Trials,
    };
    run(request, &command, verbosity).await
}

pub async fn aggregate_or_explain(request: &Request<'_>) -> Result<Reply> {
    if request.fields.is_set("explain")? {
        return Box::pin(run(request, request.fields, Verbosity::Statistics)).await;
    }
    read::aggregate(request).await
}

async fn run(request: &Request<'_>, command: &Fields<'_>, verbosity: Verbosity) -> Result<Reply> {
    let name = command.first().map_or("", |(name, _)| name).to_ascii_lowercase();
    let statement = match &*name {
        "update" => Some(only_statement(command, "updates", write::UPDATE_FIELDS)?),
        "delete" => Some(only_statement(command, "deletes", write::DELETE_FIELDS)?),
        "find" | "count" | "distinct" | "aggregate" | "findandmodify" => None,
        _ => return Err(unsupported(format_args!("explain for the command '{}'", cut(&name)))),
    };
    let (fields, namespace) =
        (statement.as_ref().unwrap_or(command), (request.database()?, request::collection(command)?));
    let indexes = indexes::list(request.service, &request.context, &namespace).await?.indexes;
    let hint = hinted_index(request, &namespace, fields).await;
    let hint = if is_lenient(&name) { hint.unwrap_or_default() } else { hint? };
    let parser = Parser::new(request.model(&namespace.0).await, command)?;
    let (cost, _permit) = admit(request).await?;
    let statement = cost.run(|| parse(&name, &parser, &namespace.1, fields, hint))?;

    let (mut reply, model) = (Reply::empty(), parser.model);
    let out = &mut reply.body;
    out.string("explainVersion", "1");
    out.document("queryPlanner");
    out.string("namespace", &format!("{}.{}", namespace.0, namespace.1));
    out.json("parsedQuery", &cost.run(|| parsed_query(&statement)), model)?;
    let write_stage = match &statement {
        Operation::Modify { modification, .. } => Some(if modification.change.is_some() { "UPDATE" } else { "DELETE" }),
        _ => None,
    };
    let outcome = request.execute(namespace.0, model, Operation::Explain(Box::new(statement))).await?;
    let report = read::collect(request, model, outcome).await?;
    let (report, stages) = (model.value(&report), Stages { indexes: &indexes, write_stage, has_statistics: false });
    cost.run(|| write_plans(out, stages, report))?;
    out.end();
    if verbosity != Verbosity::Plans {
        cost.run(|| write_statistics(out, Stages { has_statistics: true, ..stages }, report, verbosity))?;
    }
    out.document("serverInfo");
    out.string("host", request.service.cluster.url());
    out.count("port", request.service.config.mongo_port.unwrap_or(0).into());
    out.string("version", &request.service.config.mongo_version.to_string());
    out.end();
    if out.bytes() > request.server.max_result_bytes() {
        return Err(Error::too_large("the plans do not fit into one reply: explain a shorter filter"));
    }
    Ok(reply)
}

fn only_statement<'a>(command: &Fields<'a>, name: &str, known: &[&str]) -> Result<Fields<'a>> {
    let statements = command.array(name, MAX_DOCUMENTS)?.ok_or_else(|| missing(name))?;
    let [RawBsonRef::Document(statement)] = statements[..] else {
        return Err(Error::bad_request(format!("explain takes exactly one statement in {name}")));
    };
    let fields = Fields::of(statement)?;
    fields.check_known(name, |field| known.contains(&field))?;
    Ok(fields)
}

fn parse(
    name: &str,
    parser: &Parser,
    collection: &CollectionName,
    fields: &Fields<'_>,
    hint: Hint,
) -> Result<Statement> {
    let mut modification = match name {
        "find" => {
            let parse = |fields: &Fields<'_>| command::parse_find(parser, collection, fields, hint.clone());
            return parse(fields).or_else(|_| parse(&fields.without("projection")));
        }
        "count" => return command::parse_count(parser, collection, fields, hint),
        "distinct" => return command::parse_distinct(parser, collection, fields, hint),
        "aggregate" => {
            return command::parse_aggregate(
                parser,
                collection,
                &command::pipeline_json(parser, fields)?,
                fields,
                hint,
            );
        }
        "update" => command::parse_update(parser, fields)?,
        "delete" => command::parse_delete(parser, fields)?,
        _ => command::parse_find_and_modify(parser, fields)?,
    };
    if let Some(change) = &modification.change {
        change.editor(parser.model)?;
    }
    hint.steer(&mut modification);
    Ok(Operation::Modify { collection: collection.clone(), modification: Box::new(modification) })
}

/// The filter as JSON; for a pipeline, that of a leading `$match`.
fn parsed_query(statement: &Statement) -> Vec<u8> {
    match statement {
        Operation::Find(find) => find.scan.filter.to_json(),
        Operation::Count(scan) | Operation::Distinct { scan, .. } => scan.filter.to_json(),
        Operation::Modify { modification, .. } => modification.condition.filter().to_json(),
        Operation::Aggregate { scan, pipeline } => match pipeline.stages.first().map(|stage| &stage.operator) {
            Some(Operator::Match(filter)) => filter.to_json(),
            _ => scan.filter.to_json(),
        },
        _ => b"{}".to_vec(),
    }
}

/// `winningPlan` also has the members of JettraDB's own report.
fn write_plans(out: &mut Writer, stages: Stages<'_>, report: Value<'_>) -> Result<()> {
    out.document("winningPlan");
    stages.write(out, report)?;
    for (name, value) in report.members().filter(|(name, _)| name != "rejectedPlans") {
        out.json(&*name, &value, value.model())?;
    }
    out.end();
    out.array("rejectedPlans");
    for (n, rejected) in report.member("rejectedPlans").into_iter().flat_map(Value::elements).enumerate() {
        out.document(n);
        stages.write(out, rejected)?;
        out.end();
    }
    out.end();
    Ok(())
}

fn write_statistics(out: &mut Writer, stages: Stages<'_>, report: Value<'_>, verbosity: Verbosity) -> Result<()> {
    let ms = report.member("ms").and_then(|ms| serde_json::from_slice::<f64>(&ms).ok()).map_or(0, |ms| ms as i32);
    out.document("executionStats");
    out.json("executionSuccess", b"true", report.model())?;
    out.count("nReturned", count(report, "returned"));
    out.scalar("executionTimeMillis", Typed::Int(ms));
    out.count("totalKeysExamined", count(report, "keysExamined"));
    out.count("totalDocsExamined", count(report, "documentsExamined"));
    out.document("executionStages");
    stages.write(out, report)?;
    out.count("nReturned", count(report, "returned"));
    if let Some(stage) = stages.write_stage {
        out.count(if stage == "DELETE" { "nWouldDelete" } else { "nMatched" }, count(report, "returned"));
    }
    out.scalar("executionTimeMillisEstimate", Typed::Int(ms));
    out.end();
    // The list repeats every plan, which must not make the reply too large.
    if verbosity == Verbosity::Trials && out.bytes() < MAX_BYTES_BEFORE_TRIALS {
        write_trials(out, stages, report)?;
    }
    out.end();
    Ok(())
}

/// The work of the winner, and of each rejected plan in its trial. The list is empty if there was no choice.
fn write_trials(out: &mut Writer, stages: Stages<'_>, report: Value<'_>) -> Result<()> {
    let plans = report
        .member("rejectedPlans")
        .into_iter()
        .flat_map(|rejected| std::iter::once(report).chain(rejected.elements()));

    out.array("allPlansExecution");
    for (n, plan) in plans.enumerate() {
        out.document(n);
        out.count("totalKeysExamined", count(plan, "keysExamined"));
        out.count("totalDocsExamined", count(plan, "documentsExamined"));
        out.document("executionStages");
        stages.write(out, plan)?;
        out.end();
        out.end();
    }
    out.end();
    Ok(())
}
