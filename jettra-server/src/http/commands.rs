//! `POST /api/command`: SQL, JQL and Mongo shell text.
//!
//! What only reads is answered as queries are; what changes or deletes documents is in `amend`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use jettra_client::wire::ErrorCode;
use serde::{Deserialize, Deserializer, de};
use serde_json::json;
use serde_json::value::RawValue;

use super::amend::{Amendment, amend, check_count};
use super::answer::Answer;
use super::documents::{fresh_id, writable, write};
use super::indexes::{Creation, create_index, drop_index};
use super::queries::{Failed, Read, rows, run};
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::Role;
use crate::dialect::{self, Find as Asked, IndexChoice, Statement};
use crate::document::names::shown;
use crate::document::order_key;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::value::{self, Kind};
use crate::document::{CollectionName, DatabaseName, Document, Sort};
use crate::error::{Error, Result};
use crate::query::aggregate::Pipeline;
use crate::query::source::Found;
use crate::query::{Budget, Find, count, explain, find};
use crate::state::{self, Action, Command, IndexBy, Op, Write};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/command", Access::Role(Role::Reader), Read, ["db", "tx?"], "SQL, JQL or Mongo shell text: {\"command\":\"…\",\"params\":[…]}", command),
];

/// What a value takes beside its bytes.
const VALUE: usize = 100;

#[derive(Deserialize)]
struct Body {
    command: Option<String>,
    #[serde(default)]
    params: Parameters,
}

/// The `params` of a command. Parsing stops at the limit, before a long list takes memory.
#[derive(Default)]
struct Parameters(Vec<Box<RawValue>>);

impl<'de> Deserialize<'de> for Parameters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Parameters::default())
    }
}

impl<'de> de::Visitor<'de> for Parameters {
    type Value = Parameters;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: de::SeqAccess<'de>>(mut self, mut values: A) -> Result<Parameters, A::Error> {
        while let Some(value) = values.next_element()? {
            if self.0.len() == dialect::MAX_PARAMETERS {
                let limit = dialect::MAX_PARAMETERS;
                return Err(de::Error::custom(format!(
                    "params has more than {limit} values, which no command can use"
                )));
            }
            self.0.push(value);
        }
        Ok(self)
    }
}

async fn command(app: &Arc<App>, request: Request) -> Result<Answer> {
    let db = request.query.database()?;
    let body: Body = request.json()?;
    let text = body.command.ok_or_else(|| Error::bad_request("command is missing from the body"))?;
    let statement = dialect::parse(&text, &body.params.0, app.cluster.time_ms())?;
    if statement.writes() {
        request.principal.require(Role::WriteReader)?;
    }
    let is_at_once = matches!(
        statement,
        Statement::CreateIndex { .. } | Statement::DropIndex { .. } | Statement::DropCollection { .. }
    );
    if is_at_once && request.query.get("tx").is_some_and(|tx| !tx.is_empty()) {
        return Err(Error::bad_request(
            "tx: a transaction changes documents; leave it out to change indexes or collections",
        ));
    }
    match statement {
        Statement::Insert { collection, documents } => insert(app, &request, (db, collection), documents).await,
        Statement::Update { collection, condition, change, is_many, is_upsert } => {
            let what = Amendment { condition, change: Some(change), is_many, is_upsert };
            amend(app, &request, (db, collection), what).await
        }
        Statement::Delete { collection, condition, is_many } => {
            let what = Amendment { condition, change: None, is_many, is_upsert: false };
            amend(app, &request, (db, collection), what).await
        }
        Statement::CreateIndex { collection, index } => {
            request.principal.require(Role::Owner)?;
            let definition = index.definition()?;
            let place =
                format!("{collection}.{}", definition.as_ref().map_or_else(|| "_id".to_owned(), |one| one.field()));
            let Creation { status, index, ttl } = create_index(app, &request, (db, collection), definition).await?;
            let message = match status {
                "created" => format!("Index created on {place}"),
                _ => format!("Index on {place} is still being built: GET /api/index tells how far it is"),
            };
            let body = match ttl {
                Some(ttl) => json!({ "message": format!("{message}; {ttl}"), "ttl": ttl }),
                None => json!({ "message": message }),
            };
            Ok(Answer::json(&body)?.index(index))
        }
        Statement::DropIndex { collection, index } => {
            request.principal.require(Role::Owner)?;
            let (name, message) = match index {
                IndexChoice::Name(name) if name == "_id" || name == "_id_" => {
                    return Err(Error::conflict("the index _id is built in, and stays"));
                }
                IndexChoice::Name(name) => (name.clone(), format!("Index {name} dropped from {collection}")),
                IndexChoice::Keys(Sort(keys)) => {
                    writable(&request.principal, &db, &collection)?;
                    // A repeat of what was done does not find it any more, and is answered as it was the first time.
                    let message = format!("Index dropped from {collection}");
                    match named(app, &request, (&db, &collection), &keys).await {
                        Err(e) if e.code() == ErrorCode::NotFound && request.is_done(app).await? => {
                            return Answer::json(&json!({ "message": message }));
                        }
                        name => (name?, message),
                    }
                }
            };
            let missing = format!("There is no index {name} on {collection}");
            let (answer, was_there) = drop_index(app, &request, (db, collection), (name, IndexBy::Name)).await?;
            Ok(answer.json_with(&json!({ "message": if was_there { message } else { missing } }))?)
        }
        Statement::DropCollection { collection } => {
            request.principal.require(Role::Owner)?;
            writable(&request.principal, &db, &collection)?;
            let message = format!("Collection {collection} dropped");
            let op = Op::DeleteCollection { db, name: collection };
            let done = app.cluster.write(&request.call, &Command { request: request.key()?, op }).await?;
            done.outcome.into_result()?;
            Ok(Answer::json(&json!({ "message": message }))?.index(done.index))
        }
        reading => read(app, &request, db, reading).await,
    }
}

/// The name of the index with exactly these keys.
async fn named(
    app: &Arc<App>,
    request: &Request,
    (db, col): (&DatabaseName, &CollectionName),
    keys: &[SortPart],
) -> Result<String> {
    request.ready_to_read(app).await?;
    let indexes = app.cluster.state()?.indexes(db, col);
    let written = |keys: &[SortPart]| {
        let part = |part: &SortPart| format!("{}:{}", part.path, if part.is_descending { -1 } else { 1 });
        keys.iter().map(part).collect::<Vec<_>>().join(",")
    };
    let mut same = indexes.iter().filter(|(index, _)| written(&index.definition.keys) == written(keys));
    match (same.next(), same.next()) {
        (Some((index, _)), None) => Ok(index.definition.name.clone()),
        (None, _) => Err(Error::not_found(format!("{db}/{col} has no index on {}", shown(&written(keys))))),
        _ => {
            Err(Error::conflict(format!("several indexes are on {}: drop them by their names", shown(&written(keys)))))
        }
    }
}

/// Answers what only reads.
async fn read(app: &Arc<App>, request: &Request, db: DatabaseName, statement: Statement) -> Result<Answer> {
    // `_clusternodes` is the only collection whose documents are laid over.
    let shown_in = CollectionName::parse(state::CLUSTERNODES)?;
    run(app, request, (db, shown_in), false, move |out, read| {
        let budget = Budget::new(read.watch(out));
        let database = &read.database;
        let mut answer = |text: &[u8]| Ok(out.whole(Ok((read.pin.index(), None)), BytesMut::from(text))?);
        match &statement {
            Statement::Count { collection, filter } => {
                let count = count(database.source(collection.as_str()), filter, None, &budget)?;
                answer(format!("{{\"message\":\"{count}\",\"count\":{count}}}").as_bytes())
            }
            Statement::Explain(select) => match select.first() {
                Some((collection, filter, sort)) => {
                    let (offset, limit) = select.window();
                    let find = Find { offset, limit, ..Find::of(filter, &sort) };
                    let mut plan = plan(read, collection, &find, &budget)?;
                    if let Some(joins) = select.joins(database)? {
                        plan.pop();
                        plan.extend([b",\"joins\":", &joins[..], b"}"].concat());
                    }
                    answer(&plan)
                }
                None => {
                    Err(Error::bad_request("there is nothing to explain: the statement reads no collection").into())
                }
            },
            Statement::Find(asked) => {
                let query = Find { offset: asked.skip, limit: asked.limit, ..Find::of(&asked.filter, &asked.sort) };
                if asked.is_explained {
                    return answer(&plan(read, &asked.collection, &query, &budget)?);
                }
                let found = find(database.source(asked.collection.as_str()), &query, &budget)?;
                let mut shown = found.map(|found| Ok(projected(asked, &found?.body)));
                if asked.is_one {
                    let one = shown.next().transpose()?;
                    return answer(one.as_deref().unwrap_or(b"null"));
                }
                rows(out, read, shown)
            }
            Statement::Distinct { collection, path, filter } => {
                let sort = Sort::default();
                let found = find(database.source(collection.as_str()), &Find::of(filter, &sort), &budget)?;
                let values = distinct(found, path, &budget)?;
                rows(out, read, values.into_values().map(Ok))
            }
            Statement::Aggregate { collection, pipeline } => {
                let pipeline = Pipeline::parse(pipeline)?;
                rows(out, read, pipeline.run(collection.as_str(), database, &budget)?)
            }
            Statement::Select(select) => rows(out, read, select.rows(database, &budget)?),
            _ => Err(Error::internal("a command that writes came where others are read").into()),
        }
    })
    .await
}

fn plan(read: &Read, collection: &CollectionName, query: &Find<'_>, budget: &Budget<'_>) -> Result<Vec<u8>, Failed> {
    let began = Instant::now();
    let results = find(read.database.source(collection.as_str()), query, budget)?;
    Ok(explain(results, query, read.pin.rev(), || began.elapsed())?)
}

fn projected(asked: &Asked, document: &Bytes) -> Bytes {
    if asked.fields.is_whole() {
        return document.clone();
    }
    let mut out = BytesMut::new();
    asked.fields.write(document, &mut out);
    out.freeze()
}

/// The different values at a path, in their order, elements of arrays one by one; what is missing is none.
fn distinct(
    documents: impl Iterator<Item = Result<Found>>,
    path: &Path,
    budget: &Budget<'_>,
) -> Result<BTreeMap<Vec<u8>, Bytes>> {
    let mut values = BTreeMap::new();
    for document in documents {
        let document = document?;
        budget.step()?;
        for value in path.values(&document.body) {
            let itself = (value::kind(value) != Kind::Array).then_some(value);
            for one in value::elements(value).chain(itself) {
                if let Entry::Vacant(place) = values.entry(order_key::of(one)) {
                    budget.take(place.key().len() + one.len() + VALUE, || "so many different values".to_owned())?;
                    place.insert(Bytes::copy_from_slice(one));
                }
            }
        }
    }
    Ok(values)
}

async fn insert(
    app: &Arc<App>,
    request: &Request,
    (db, col): (DatabaseName, CollectionName),
    documents: Vec<Vec<u8>>,
) -> Result<Answer> {
    writable(&request.principal, &db, &col)?;
    check_count(documents.len())?;
    let mut writes = Vec::with_capacity(documents.len());
    for document in documents {
        let document = Document::parse(&document.into(), app.config.max_body_bytes)?.with_own_id(fresh_id)?;
        // It is new, or a mistake.
        let condition = Some(state::Condition::Absent);
        writes.push(Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition });
    }
    let done = write(app, request, Op::Batch(writes)).await?;
    // That of the documents: a repeat has an entry of its own in the log.
    let rev = done.results.first().map_or(0, |written| written.rev);
    let ids: Vec<String> = done.results.into_iter().map(|written| written.id).collect();
    let answer = match &ids[..] {
        [id] => json!({ "message": id, "count": 1, "ids": ids, "rev": rev }),
        ids => json!({ "message": format!("{} documents", ids.len()), "count": ids.len(), "ids": ids, "rev": rev }),
    };
    Ok(Answer::json(&answer)?.index(done.index))
}
