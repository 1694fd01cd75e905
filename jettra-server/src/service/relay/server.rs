//! The receiving side: runs a relayed operation on the node that owns the transaction.

use futures_util::StreamExt as _;
use jettra_client::json::JsonText;
use serde::Serialize;

use super::collect::Collector;
use super::messages::{Caller, Operation, RelayedDocument, Request, bytes_of, json_of};
use super::statement::RelayedStatement;
use crate::auth::Principal;
use crate::cluster::Call;
use crate::document::{CollectionName, DatabaseName, DocumentId};
use crate::error::{Error, Result};
use crate::service::context::{Context, Namespace};
use crate::service::frame::Deadline;
use crate::service::queries;
use crate::service::query::QueryResult;
use crate::service::shared::{Service, internal};
use crate::service::statements::{self, Execution, StatementResult};
use crate::service::stream::{Chunk, Output};
use crate::service::{documents, transactions};
use crate::state::Command;

/// Accepts the caller of a relayed request, unless the credentials were revoked: the relaying node may not know that yet.
pub async fn admit(service: &Service, caller: Caller) -> Result<(Principal, Call)> {
    let (principal, call) = caller.into_parts();
    if let Some(consensus) = service.cluster.running() {
        service.cluster.check_forwarded_permission(&consensus, call.by.as_ref(), call.left()).await?;
    }
    Ok((principal, call))
}

/// Runs the operation and returns its result as JSON.
pub async fn execute(service: &Service, request: Request) -> Result<Vec<u8>> {
    let Request { transaction, caller, has_timeout, read_options, idempotency_key, operation } = request;
    let (principal, call) = admit(service, caller).await?;
    let idempotency_key = idempotency_key.map(|key| key.map(Into::into));
    let context = &Context {
        submitter: None,
        turn: None,
        principal,
        call,
        deadline: Deadline::new(has_timeout),
        transaction: Some(transaction.clone()),
        read_options,
        idempotency_key,
        session: None,
        max_bson_bytes: None,
    };
    let collector = &mut Collector::default();
    match operation {
        Operation::Get { db, col, id } => {
            let lookup = documents::get(service, context, namespace(&db, &col)?, DocumentId::parse(&id)?).await?;
            let document = lookup.document.map(|found| json_of(&found.body).map(|json| (found.rev, json)));
            encode(&RelayedDocument { index: lookup.index, document: document.transpose()? })
        }
        Operation::Write(command) => {
            let (command, _) = Command::decode(&bytes_of(command)).map_err(internal)?;
            encode(&documents::apply(service, context, command.op).await?)
        }
        Operation::Find { db, col, spec } => {
            let rows = queries::find(service, context, namespace(&db, &col)?, spec, false, None).await?;
            encode(&collect(service, rows, collector).await?)
        }
        Operation::Explain { db, col, spec } => {
            let plan = queries::find(service, context, namespace(&db, &col)?, spec, true, None).await?;
            encode(&collect(service, plan, collector).await?)
        }
        Operation::Count { db, col, spec } => {
            encode(&queries::count(service, context, namespace(&db, &col)?, spec).await?)
        }
        Operation::Aggregate { db, col, pipeline, collation } => {
            let namespace = namespace(&db, &col)?;
            let (rows, _) =
                queries::aggregate(service, context, namespace, pipeline.as_bytes(), collation, false, None).await?;
            encode(&collect(service, rows, collector).await?)
        }
        Operation::ExplainCount { db, col, spec } => {
            let plan = queries::explain_count(service, context, namespace(&db, &col)?, spec).await?;
            encode(&collect(service, plan, collector).await?)
        }
        Operation::ExplainAggregate { db, col, pipeline, collation } => {
            let (plan, _) =
                queries::aggregate(service, context, namespace(&db, &col)?, pipeline.as_bytes(), collation, true, None)
                    .await?;
            encode(&collect(service, plan, collector).await?)
        }
        Operation::Statement { db, text, parameters } => {
            let db = DatabaseName::parse(&db)?;
            let execution = statements::run(service, context, db, text, parameters, Default::default()).await?;
            // A database command is forwarded as a whole request instead.
            let Execution::Done { result, effect, .. } = execution else {
                return Err(Error::bad_request("send this statement to the node that began the transaction"));
            };

            let mut response = RelayedStatement { effect, ..RelayedStatement::default() };
            match result.value {
                StatementResult::Rows(rows) => response.rows = Some(collect(service, rows, collector).await?),
                StatementResult::Value(value) => response.value = Some(collect(service, value, collector).await?),
                StatementResult::Count(count) => response.count = Some(count),
                StatementResult::Write(summary) => response.write = Some(summary),
            }
            encode(&response)
        }
        Operation::Commit => encode(&transactions::commit(service, context, &transaction).await?),
        Operation::Rollback => encode(&transactions::rollback(service, context, &transaction).await?),
    }
}

fn namespace(db: &str, col: &str) -> Result<Namespace> {
    Ok((DatabaseName::parse(db)?, CollectionName::parse(col)?))
}

fn encode(result: &impl Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(result).map_err(internal)
}

/// Reads an output that is JSON to its end.
async fn collect(
    service: &Service,
    result: QueryResult<Output>,
    collector: &mut Collector,
) -> Result<QueryResult<JsonText>> {
    let QueryResult { value, position, next } = result;
    match value {
        Output::Complete(bytes) => collector.push(service, &bytes).await?,
        Output::Stream(mut chunks) => loop {
            match chunks.next().await {
                Some(Chunk::Bytes(bytes)) => collector.push(service, &bytes).await?,
                Some(Chunk::End) => break,
                Some(Chunk::Aborted(_)) | None => return Err(Error::internal("the query was aborted")),
            }
        },
    }
    Ok(QueryResult { value: json_of(&collector.take())?, position, next })
}
