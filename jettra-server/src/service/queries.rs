//! Queries whose operands arrive as JSON text: they are relayed to the owner of their transaction, or parsed and executed.

use jettra_client::wire::Effect;

use super::context::{Context, Namespace};
use super::execute::{Delivery, Outcome, execute};
use super::frame::{Barrier, Extent, Need};
use super::query::rows::{QueryResult, ReadPosition};
use super::query::sources;
use super::query::spec::{CountSpec, FindSpec, parse_filter};
use super::shared::Service;
use super::stream::Output;
use super::{access, relay};
use crate::dialect::{Find, Operation, Statement};
use crate::document::{Collation, DatabaseName, ValueModel};
use crate::error::Result;
use crate::query::logical::{IndexChoice, Pipeline, Scan};
use crate::service::budgets::parsing::ParseCost;
use crate::state::Pin;

/// Returns one page of the documents that match a query, or its plan and statistics if `is_explained`. With a
/// `batch` size, it opens a cursor; a transaction must then belong to this node.
pub async fn find(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: FindSpec,
    is_explained: bool,
    batch: Option<usize>,
) -> Result<QueryResult<Output>> {
    if let Some(owner) = relay::owner(service, context) {
        let (db, col) = (db.to_string(), col.to_string());
        let operation = if is_explained {
            relay::Operation::Explain { db, col, spec }
        } else {
            relay::Operation::Find { db, col, spec }
        };
        return Ok(owner.call::<QueryResult<_>>(service, context, operation).await?.map(relay::output_of));
    }
    let (cost, at) = (spec.cost(), spec.at);
    let parse = |model: ValueModel| {
        let (scan, fields) = spec.parse(&col, model)?;
        Ok(explain_if(is_explained, Operation::Find(Box::new(Find { scan, fields, is_one: false }))))
    };
    let delivery = batch.map_or(Delivery::Page { at }, |size| Delivery::Batches { size, at });
    parse_and_execute(service, context, db, cost, parse, delivery).await?.into_output()
}

/// Counts the documents that match a filter.
pub async fn count(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: CountSpec,
) -> Result<QueryResult<u64>> {
    if let Some(owner) = relay::owner(service, context) {
        let operation = relay::Operation::Count { db: db.to_string(), col: col.to_string(), spec };
        return owner.call(service, context, operation).await;
    }
    if spec.filter.is_none()
        && spec.hint.is_none()
        && spec.collation.is_none()
        && spec.at.is_none()
        && context.transaction.is_none()
    {
        let reading = service.read(context, Need::Read(&db, Some(&col))).await?;
        let reach = |at: &Pin| sources::resolve(at, &db, vec![col.as_str().to_owned()]);
        let documents = reading.documents(Extent::Collection(&db, col.as_str()), Barrier::Footprint(&reach)).await?;
        if documents.check_stored(&db, &col).is_ok() {
            let position = Some(ReadPosition { index: documents.index, rev: None });
            return Ok(QueryResult { value: documents.count(&db, &col), position, next: None });
        }
    }
    execute_count(service, context, (db, col), spec, false).await?.into_count()
}

/// Returns the plan and the statistics of a count.
pub async fn explain_count(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: CountSpec,
) -> Result<QueryResult<Output>> {
    if let Some(owner) = relay::owner(service, context) {
        let operation = relay::Operation::ExplainCount { db: db.to_string(), col: col.to_string(), spec };
        return Ok(owner.call::<QueryResult<_>>(service, context, operation).await?.map(relay::output_of));
    }
    execute_count(service, context, (db, col), spec, true).await?.into_output()
}

async fn execute_count(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    CountSpec { filter, hint, collation, at }: CountSpec,
    is_explained: bool,
) -> Result<Outcome> {
    let parse = |model: ValueModel| {
        let collation = Collation::of_text(collation.as_deref())?;
        let scan = Scan::new(col.as_str(), parse_filter(filter.as_deref(), model)?);
        Ok(explain_if(
            is_explained,
            Operation::Count(Scan { hint: hint.map(IndexChoice::Name), ..scan }).with_collation(collation),
        ))
    };
    parse_and_execute(service, context, db, ParseCost::of_json(&filter), parse, Delivery::Page { at }).await
}

/// Runs an aggregation pipeline, given as a JSON array. Returns its rows, or its plan and statistics if `is_explained`.
/// `batch` is as in [`find`]. A pipeline with an output stage also has an effect.
pub async fn aggregate(
    service: &Service,
    context: &Context,
    (db, collection): Namespace,
    json: &[u8],
    collation: Option<String>,
    is_explained: bool,
    batch: Option<usize>,
) -> Result<(QueryResult<Output>, Option<Effect>)> {
    // Invalid UTF-8 cannot be relayed, and fails when it is parsed.
    if let Some(owner) = relay::owner(service, context)
        && let Ok(pipeline) = String::from_utf8(json.to_vec())
    {
        let (db, col) = (db.to_string(), collection.to_string());
        let operation = if is_explained {
            relay::Operation::ExplainAggregate { db, col, pipeline, collation }
        } else {
            relay::Operation::Aggregate { db, col, pipeline, collation }
        };
        return Ok((owner.call::<QueryResult<_>>(service, context, operation).await?.map(relay::output_of), None));
    }
    let collation = Collation::of_text(collation.as_deref())?;
    let parse = |model: ValueModel| {
        Ok(explain_if(
            is_explained,
            Operation::aggregate(&collection, Pipeline::parse(json, model)?).with_collation(collation),
        ))
    };
    let delivery = Delivery::of_batch_size(batch);
    let outcome = parse_and_execute(service, context, db, ParseCost::of_json([json]), parse, delivery).await?;
    let effect = outcome.effect();
    Ok((outcome.into_output()?, effect))
}

fn explain_if(is_explained: bool, statement: Statement) -> Statement {
    if is_explained { Operation::Explain(Box::new(statement)) } else { statement }
}

/// Parses an operation in the value model of its database, within the memory for parsed requests, and executes it.
async fn parse_and_execute(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    cost: ParseCost,
    parse: impl FnOnce(ValueModel) -> Result<Operation<'static>>,
    delivery: Delivery<'_>,
) -> Result<Outcome> {
    let model = service.model(context, &db).await.unwrap_or(ValueModel::Json);
    if !cost.is_small() {
        access::check_any(&context.principal, &db)?;
    }
    let _permit = service.admit_parse(cost, context.call.left()).await?;
    let operation = cost.run(|| parse(model))?;
    execute(service, context, (db, model), operation, delivery).await
}
