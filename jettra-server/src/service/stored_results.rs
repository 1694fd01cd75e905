//! Stores a result that the proposing node has computed under the idempotency key of its request.
//!
//! `apply` stores the outcome of one command. A request needs more if its commands depend on what it finds, if they cannot
//! have keys, or if it fails before it has proposed them. An `amend` without writes stores any value, as its document.

use futures_util::FutureExt as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::context::Context;
use super::documents::unexpected_result;
use super::frame::Need;
use super::shared::{Service, internal};
use crate::cluster::AssumedModels;
use crate::document::ValueModel;
use crate::error::Result;
use crate::state::{CommandResult, Op, Outcome};

/// An erasure removes an object without an `_id` from the stored results, because it could contain erased data.
#[derive(Serialize, Deserialize)]
struct Record<T> {
    result: T,
}

/// Returns the plan of the request's first attempt. Each of its commands needs the key of a [`Context::step`], so that all
/// attempts together carry it out once.
pub async fn first_plan<T>(service: &Service, context: &Context, planned: Result<T>) -> Result<T>
where
    T: Serialize + DeserializeOwned,
{
    match planned {
        Ok(plan) => Ok(store(service, context, &plan).await?.unwrap_or(plan)),
        // The first attempt may have removed what this one has looked for.
        Err(error) => find(service, context).await?.ok_or(error),
    }
}

/// Runs `work`, unless an attempt of the request has completed it. The retry of an interrupted attempt runs it again, so it
/// must only establish a state, and must not use the key itself.
pub async fn once<T>(service: &Service, context: &Context, work: impl Future<Output = Result<T>>) -> Result<T>
where
    T: Serialize + DeserializeOwned,
{
    if let Some(first) = find(service, context).await? {
        return Ok(first);
    }

    let result = work.await?;
    // The work has succeeded even if its result cannot be stored, for example because it has stopped this node.
    let first = store(service, context, &result).await.ok().flatten();
    Ok(first.unwrap_or(result))
}

/// The result that an earlier attempt has stored, on any node.
pub(super) async fn find<T: DeserializeOwned>(service: &Service, context: &Context) -> Result<Option<T>> {
    let Some(context) = keyed(service, context)? else { return Ok(None) };
    service.read_catalog(&context, Need::Login).boxed().await?;
    service.earlier_outcome(&context).await?.map(parse).transpose()
}

/// Stores `result`, or returns the one that another attempt has stored first.
pub(super) async fn store<T>(service: &Service, context: &Context, result: &T) -> Result<Option<T>>
where
    T: Serialize + DeserializeOwned,
{
    let Some(context) = keyed(service, context)? else { return Ok(None) };
    let json = serde_json::to_vec(&Record { result }).map_err(internal)?;
    let op = Op::Amend { matched: 0, writes: Vec::new(), search: None, returned: Some(json.into()) };

    let writing = service.write(&context, Need::Login)?;
    let outcome = writing.propose(service, &context, op).boxed().await?.outcome;
    if outcome.replayed { parse(outcome).map(Some) } else { outcome.into_result().map(|_| None) }
}

/// The context in which a result is stored and read; `None` without a key, and in a transaction, which has its own keys.
fn keyed(service: &Service, context: &Context) -> Result<Option<Box<Context>>> {
    if context.transaction.is_some() || context.key()?.is_none() {
        return Ok(None);
    }

    let mut context = Box::new(context.for_copying().renewed(service));
    // The record belongs to no database, and the request may have created one.
    context.call.models = AssumedModels::with_default(ValueModel::Json);
    Ok(Some(context))
}

fn parse<T: DeserializeOwned>(outcome: Outcome) -> Result<T> {
    let CommandResult::Amended { document: Some(json), .. } = outcome.into_result()? else {
        return Err(unexpected_result(true));
    };
    let record: Record<T> = serde_json::from_str(&json).map_err(|_| unexpected_result(true))?;
    Ok(record.result)
}
