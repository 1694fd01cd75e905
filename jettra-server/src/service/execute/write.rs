//! Operations that change documents, indexes or collections.

use bytes::Bytes;
use futures_util::FutureExt as _;
use jettra_client::wire::{Effect, ErrorCode};

use super::insert_select;
use super::outcome::{Outcome, WriteSummary};
use crate::dialect::{CollectionChange, Index, IndexChoice, Operation, Returning};
use crate::document::ValueModel;
use crate::document::extended::id::for_client;
use crate::document::value::compose::ArrayWriter;
use crate::document::{Collate, DatabaseName, Document, DocumentId, IdentifiedDocument};
use crate::error::{Error, ImpliedCause, Result};
use crate::query::Budget;
use crate::service::budgets::work::MAX_INLINE_DOCUMENT_BYTES;
use crate::service::bulk::bulk_write::Bulk;
use crate::service::catalog::indexes::{CreationStatus, IndexCreation};
use crate::service::catalog::{self, Applied, indexes, options};
use crate::service::context::{Context, Namespace};
use crate::service::query::rows::{QueryResult, ReadPosition};
use crate::service::shared::Service;
use crate::service::stream::Output;
use crate::service::updates::update_spec::UpdateSpec;
use crate::service::updates::{update_many, update_writes};
use crate::service::{access, documents};
use crate::state::{Action, Condition, ERASED_ID, IndexBy, Write, result_erased};

pub(super) async fn execute(
    service: &Service,
    context: &Context,
    (db, model): (DatabaseName, ValueModel),
    operation: Operation<'_>,
) -> Result<Outcome> {
    // Each operation checks its own permission. A reader is rejected before any other error.
    if !context.principal.can(access::CHANGE_SCHEMA, db.as_str()) {
        context.principal.check(access::INSERT, db.as_str())?;
    }

    let (operation, returning) = match operation {
        Operation::Returning(operation, returning) => (*operation, Some(returning)),
        operation => (operation, None),
    };
    let (summary, rows) = match operation {
        Operation::Insert { collection, documents } => {
            save(service, context, ((db, collection), model), documents, Some(Condition::Absent), returning).await?
        }
        Operation::Replace { collection, documents } => {
            save(service, context, ((db, collection), model), documents, None, returning).await?
        }
        Operation::InsertSelect(insert) => {
            let (written, rows) = insert_select::run(service, context, db, model, *insert, returning).boxed().await?;
            let found = written.found();
            let ids = written.results.into_iter().map(|result| result.id).collect();
            let index = written.index;
            (WriteSummary::Inserted { ids, found, rev: written.rev, index }, rows.map(|rows| Returned { rows, index }))
        }
        Operation::Modify { collection, modification } => {
            let spec = UpdateSpec { returning, ..UpdateSpec::new(model, *modification) };
            update(service, context, (db, collection), spec).await?
        }
        Operation::FindAndModify { collection, modification, image, fields } => {
            let spec = UpdateSpec::new(model, *modification);
            let result =
                update_many::find_and_modify(service, context, (db, collection), spec, (image, &fields)).await?;
            return Ok(Outcome::Modified(result));
        }
        Operation::Bulk { collection, operations, is_ordered, may_split } => {
            let bulk = Bulk { namespace: (db, collection), model, is_ordered, may_split };
            return bulk.run(service, context, operations).await.map(Outcome::Bulk);
        }
        operation => (change_schema(service, context, (db, model), operation).boxed().await?, None),
    };
    let Some(Returned { rows, index }) = rows else { return Ok(Outcome::Write(summary)) };
    let mut out = Vec::new();
    let mut array = ArrayWriter::new(&mut out);
    rows.iter().for_each(|row| array.push(row));
    array.end();
    let position = Some(ReadPosition { index, rev: None });
    Ok(Outcome::Returned(QueryResult { value: Output::Complete(out.into()), position, next: None }, summary.effect()))
}

/// The rows of `RETURNING`, and the log index that they reflect.
struct Returned {
    rows: Vec<Bytes>,
    index: u64,
}

async fn update(
    service: &Service,
    context: &Context,
    namespace: Namespace,
    spec: UpdateSpec,
) -> Result<(WriteSummary, Option<Returned>)> {
    let (is_delete, has_returning) = (spec.modification.change.is_none(), spec.returning.is_some());
    let is_divisible = spec.modification.is_many && !has_returning && context.transaction.is_none();
    let with_remedy = |error| if is_divisible { suggest_steps(error) } else { error };
    let mut result = update_many::run(service, context, namespace, spec).await.map_err(with_remedy)?;
    let rows = match result.rows.take() {
        _ if !has_returning => None,
        None if result.matched > 0 => return Err(insert_select::rows_not_stored(result.matched)),
        rows => Some(Returned { rows: rows.unwrap_or_default(), index: result.index }),
    };
    Ok((if is_delete { WriteSummary::Deleted(result) } else { WriteSummary::Updated(result) }, rows))
}

/// Names the option `steps` in the error of an atomic statement that would succeed in steps. `apply` stores its errors, so
/// their text is extended only here.
fn suggest_steps(error: Error) -> Error {
    let has_too_many = match error.implied_cause() {
        Some(cause) => cause == ImpliedCause::AtomicLimit,
        None => error.code() == ErrorCode::TooLarge && error.operation() > Some(0),
    };
    if !has_too_many {
        return error;
    }

    let mut body = error.into_body();
    body.error.message += "; or run it in steps, which is not atomic: write `steps` before it in the shell, or use \
                           steps=start over HTTP, or command_in_steps or update_many_in_steps in the Rust client";
    Error::from(body).with("steps", true)
}

async fn change_schema(
    service: &Service,
    context: &Context,
    (db, model): (DatabaseName, ValueModel),
    operation: Operation<'_>,
) -> Result<WriteSummary> {
    if context.transaction.is_some() {
        return Err(Error::bad_request(
            "tx: a transaction changes only documents; leave it out to change indexes or collections",
        ));
    }
    context.principal.check(access::CHANGE_SCHEMA, db.as_str())?;
    match operation {
        Operation::CreateIndex { collection, index } => {
            create_indexes(service, context, ((db, collection), model), &[index]).await
        }
        Operation::CreateIndexes { collection, indexes } => {
            create_indexes(service, context, ((db, collection), model), &indexes).await
        }
        Operation::DropIndex { collection, index } => drop_index(service, context, (db, collection), index).await,
        Operation::ChangeCollection { collection, change } => {
            let name = collection.to_string();
            let (action, Applied { index, effect }) = match change {
                CollectionChange::Create(json) => {
                    ("created", options::create(service, context, (db, collection), &json).await?)
                }
                CollectionChange::Alter(json) => {
                    ("altered", options::alter(service, context, (db, collection), &json).await?.applied)
                }
                CollectionChange::Rename { to, drops_target } => {
                    ("renamed", options::rename(service, context, db, (collection, to), drops_target).await?)
                }
            };
            Ok(WriteSummary::CollectionChanged { collection: name, action: action.to_owned(), index, effect })
        }
        Operation::DropCollection { collection } => {
            access::check_schema_change(&context.principal, &db, &collection)?;
            let name = collection.to_string();
            let Applied { index, effect } = catalog::drop_collection(service, context, db, collection).await?;
            Ok(WriteSummary::CollectionChanged { collection: name, action: "dropped".to_owned(), index, effect })
        }
        _ => Err(Error::internal("a read-only statement was executed as a write")),
    }
}

/// Creates indexes in order, after validating all of their definitions.
async fn create_indexes(
    service: &Service,
    context: &Context,
    (namespace, model): (Namespace, ValueModel),
    wanted: &[Index],
) -> Result<WriteSummary> {
    let definitions = wanted.iter().map(|index| index.definition(model)).collect::<Result<Vec<_>>>()?;
    let (mut targets, mut last) = (Vec::new(), None::<IndexCreation>);
    for (n, definition) in definitions.into_iter().enumerate() {
        let fields = definition.as_ref().map_or_else(|| "_id".to_owned(), |definition| definition.field());
        targets.push(format!("{}.{fields}", namespace.1));
        // Each command needs its own idempotency key.
        let context = if n == 0 { context.clone() } else { context.step(service, &format!("index {n}")) };
        let mut creation = indexes::create(service, &context, namespace.clone(), definition, false).await?;
        if let Some(IndexCreation { status, effect: earlier, .. }) = last {
            if status == CreationStatus::Building {
                creation.status = status;
            }

            let own = &mut creation.effect;
            own.found += earlier.found;
            own.changed += earlier.changed;
            own.rev = own.rev.or(earlier.rev);
            if own.changed > 0 {
                own.note = None;
            }
        }
        last = Some(creation);
    }
    let creation = last.ok_or_else(|| Error::internal("the statement names no index"))?;
    Ok(WriteSummary::IndexCreated { target: targets.join(" and "), creation })
}

/// Inserts documents, or without a condition replaces them.
async fn save(
    service: &Service,
    context: &Context,
    ((db, col), model): (Namespace, ValueModel),
    texts: Vec<Vec<u8>>,
    condition: Option<Condition>,
    mut returning: Option<Returning>,
) -> Result<(WriteSummary, Option<Returned>)> {
    access::check_change(&context.principal, access::INSERT, &db, &col)?;
    update_writes::check_count(texts.len())?;
    if let Some(returning) = &mut returning {
        returning.collate(&service.cluster.state()?.collation(&db, col.as_str()));
    }
    let texts: Vec<Bytes> = texts.into_iter().map(Bytes::from).collect();
    let parse = |json| -> Result<Document> {
        let document = Document::parse(json, service.config.max_body_bytes, model)?;
        if condition.is_none() { document.check_replacement() } else { Ok(document) }
    };
    let saved =
        texts.iter().map(|json| parse(json)?.with_own_id(service.id_generator())).collect::<Result<Vec<_>>>()?;
    let rows_of = async |documents: &[IdentifiedDocument]| {
        let Some(list) = &returning else { return Ok(None) };
        let bytes: usize = documents.iter().map(|document| document.json.len()).sum();
        let is_short = list.has_only_fields() && bytes <= MAX_INLINE_DOCUMENT_BYTES;

        let rows = |budget: &Budget| documents.iter().map(|document| list.row(&document.json, budget)).collect();
        service.evaluate_unless(is_short, tokio::time::Instant::now() + crate::limits::QUERY, rows).await.map(Some)
    };
    // A column that cannot be evaluated must fail the statement before anything is written.
    let mut rows: Option<Vec<Bytes>> = rows_of(&saved).await?;
    let id_of =
        |document: &IdentifiedDocument| for_client(document.id.as_str(), Some(&document.json), model).into_owned();
    let proposed: Vec<String> = saved.iter().map(id_of).collect();
    let write = |document| Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition };
    let written = documents::write_batch(service, context, saved.into_iter().map(write).collect()).await?;
    // A retry has its own log entry, so the revision is taken from the documents.
    let rev = written.results.first().map_or(0, |result| result.rev);
    let found = written.found();
    let ids: Vec<String> = written.results.into_iter().map(|result| result.id).collect();
    if rows.is_some() && ids != proposed {
        if ids.iter().zip(&proposed).any(|(stored, own)| stored == ERASED_ID && own != ERASED_ID) {
            return Err(result_erased(rev));
        }

        // A retry returns the ids that the first attempt generated.
        let stored = texts.iter().zip(&ids).map(|(json, id)| parse(json)?.with_id(DocumentId::of_text(id, model)?));
        let stored = stored.collect::<Result<Vec<_>>>()?;
        rows = rows_of(&stored).await?;
    }
    let index = written.index;
    Ok((WriteSummary::Inserted { ids, found, rev, index }, rows.map(|rows| Returned { rows, index })))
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
        IndexChoice::Keys(keys) => {
            match indexes::name_by_keys(service, context, &namespace, &keys).await {
                // A retry no longer finds the index, and gets the result of the first attempt.
                Err(error) if error.code() == ErrorCode::NotFound && service.was_applied(context).await? => {
                    let rev = service.earlier_outcome(context).await?.map(|outcome| outcome.rev);
                    let effect = Effect::new(1, 1, rev);
                    return Ok(WriteSummary::IndexDropped {
                        collection,
                        name: None,
                        missing: None,
                        index: None,
                        effect,
                    });
                }
                resolved => (None, resolved?),
            }
        }
    };
    let Applied { index, effect } = indexes::drop(service, context, namespace, resolved.clone(), IndexBy::Name).await?;
    let missing = effect.found_nothing().then_some(resolved);
    Ok(WriteSummary::IndexDropped { collection, name, missing, index: Some(index), effect })
}
