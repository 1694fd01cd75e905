//! Statements that change documents, indexes or collections.

use jettra_client::wire::ErrorCode;

use super::result::WriteSummary;
use crate::dialect::{IndexChoice, Statement};
use crate::document::{DatabaseName, Document, Sort};
use crate::error::{Error, Result};
use crate::service::context::{Context, Namespace};
use crate::service::shared::Service;
use crate::service::update_many::{self, UpdateSpec};
use crate::service::{access, documents, indexes};
use crate::state::{Action, Condition, IndexBy, Op, Write};

pub(super) async fn execute(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    statement: Statement,
) -> Result<WriteSummary> {
    context.principal.require(access::WRITE)?;
    let changes_schema = matches!(
        statement,
        Statement::CreateIndex { .. } | Statement::DropIndex { .. } | Statement::DropCollection { .. }
    );
    if changes_schema {
        if context.transaction.is_some() {
            return Err(Error::bad_request(
                "tx: a transaction changes only documents; leave it out to change indexes or collections",
            ));
        }
        context.principal.require(access::CHANGE_SCHEMA)?;
    }
    match statement {
        Statement::Insert { collection, documents } => insert(service, context, (db, collection), documents).await,
        Statement::Update { collection, condition, change, is_many, is_upsert } => {
            let spec = UpdateSpec { condition, change: Some(change), is_many, is_upsert };
            update_many::run(service, context, (db, collection), spec).await.map(WriteSummary::Updated)
        }
        Statement::Delete { collection, condition, is_many } => {
            let spec = UpdateSpec { condition, change: None, is_many, is_upsert: false };
            update_many::run(service, context, (db, collection), spec).await.map(WriteSummary::Deleted)
        }
        Statement::CreateIndex { collection, index } => {
            let definition = index.definition()?;
            let fields = definition.as_ref().map_or_else(|| "_id".to_owned(), |definition| definition.field());
            let target = format!("{collection}.{fields}");
            let creation = indexes::create(service, context, (db, collection), definition, false).await?;
            Ok(WriteSummary::IndexCreated { target, creation })
        }
        Statement::DropIndex { collection, index } => drop_index(service, context, (db, collection), index).await,
        Statement::DropCollection { collection } => {
            access::check_schema_change(&context.principal, &db, &collection)?;
            let name = collection.to_string();
            let committed = service.propose(context, Op::DeleteCollection { db, name: collection }).await?;
            committed.outcome.into_result()?;
            Ok(WriteSummary::CollectionDropped { collection: name, index: committed.index })
        }
        _ => Err(Error::internal("a read-only statement was executed as a write")),
    }
}

async fn insert(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    documents: Vec<Vec<u8>>,
) -> Result<WriteSummary> {
    access::check_write(&context.principal, &db, &col)?;
    update_many::check_count(documents.len())?;
    let mut writes = Vec::with_capacity(documents.len());
    for json in documents {
        let document =
            Document::parse(&json.into(), service.config.max_body_bytes)?.with_own_id(documents::fresh_id)?;
        let condition = Some(Condition::Absent);
        writes.push(Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition });
    }
    let written = documents::write_batch(service, context, writes).await?;
    // A retry has its own log entry, so the revision is taken from the documents.
    let rev = written.results.first().map_or(0, |result| result.rev);
    let ids = written.results.into_iter().map(|result| result.id).collect();
    Ok(WriteSummary::Inserted { ids, rev, index: written.index })
}

async fn drop_index(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    choice: IndexChoice,
) -> Result<WriteSummary> {
    let collection = namespace.1.to_string();
    let (name, resolved) = match choice {
        IndexChoice::Name(name) if name == "_id" || name == "_id_" => {
            return Err(Error::conflict("the _id index is built in and cannot be dropped"));
        }
        IndexChoice::Name(name) => (Some(name.clone()), name),
        IndexChoice::Keys(Sort(keys)) => match indexes::name_by_keys(service, context, &namespace, &keys).await {
            // A retry no longer finds the index, and gets the result of the first attempt.
            Err(error) if error.code() == ErrorCode::NotFound && service.was_applied(context).await? => {
                return Ok(WriteSummary::IndexDropped { collection, name: None, missing: None, index: None });
            }
            resolved => (None, resolved?),
        },
    };
    let (existed, index) = indexes::drop(service, context, namespace, resolved.clone(), IndexBy::Name).await?;
    Ok(WriteSummary::IndexDropped { collection, name, missing: (!existed).then_some(resolved), index: Some(index) })
}
