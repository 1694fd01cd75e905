//! Queries: documents that pass a filter, how many there are, how they are found, and pipelines over them.

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use bytes::{BufMut, Bytes, BytesMut};
use jettra_client::wire::CountAnswer;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::answer::Answer;
use super::documents::readable;
use super::guest::Guest;
use super::kept::NEWEST;
use super::request::Request;
use super::stream::{Broken, Limits, Out, written};
use super::{Access, App, Kept, Route, route};
use crate::auth::Role;
use crate::document::{CollectionName, DatabaseName, Filter, Projection, Sort};
use crate::error::{Error, Result};
use crate::limits;
use crate::query::aggregate::Pipeline;
use crate::query::source::{Found, Source};
use crate::query::{Budget, Cursor, Database, Find, Held, count, explain, find};
use crate::state::{Pin, State};
use crate::transaction::Entered;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/query", Access::Role(Role::Reader), Read, ["db", "col", "filter?", "sort?", "fields?", "limit?", "offset?", "after?", "hint?", "explain?", "at?", "tx?"], "documents that pass a filter, by _id unless sort says otherwise; limit ≤ 0: all; after: X-Jettra-Next of the page before", query),
    route!(POST "/api/query", Access::Role(Role::Reader), Read, ["db?", "col?", "at?", "tx?"], "the same, with what is asked for in the body", query_of_body),
    route!(GET "/api/explain", Access::Role(Role::Reader), Read, ["db", "col", "filter?", "sort?", "fields?", "limit?", "offset?", "after?", "hint?", "explain?", "at?", "tx?"], "how a query is answered, and what that takes", explained),
    route!(GET "/api/count", Access::Role(Role::Reader), Read, ["db", "col", "filter?", "hint?", "at?", "tx?"], "how many documents pass a filter", counted),
    route!(POST "/api/aggregate", Access::Role(Role::Reader), Read, ["db", "col", "tx?"], "what a pipeline makes of a collection", aggregate),
];

/// Documents that a query returns unless it says otherwise.
const LIMIT: i64 = 100;
/// A query with a larger `offset` gets the time limit of a full scan.
const LARGE_OFFSET: usize = 100_000;
/// Bytes of a page that are held while it is found out where the next one begins.
const PAGE: usize = 1 << 20;

/// What a query asks for.
pub(super) struct Asked {
    pub db: DatabaseName,
    pub col: CollectionName,
    filter: Filter,
    sort: Sort,
    pub fields: Projection,
    offset: usize,
    /// None: all.
    pub limit: Option<usize>,
    after: Option<Cursor>,
    hint: Option<String>,
    explain: bool,
}

/// The body of `POST /api/query`.
#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct Body {
    db: Option<String>,
    col: Option<String>,
    filter: Option<Box<RawValue>>,
    sort: Option<Box<RawValue>>,
    fields: Option<Box<RawValue>>,
    limit: Option<i64>,
    offset: Option<usize>,
    after: Option<String>,
    hint: Option<String>,
    explain: Option<bool>,
}

impl Asked {
    pub fn of_query(request: &Request) -> Result<Asked> {
        let query = &request.query;
        let text = |name: &str| query.get(name).filter(|text| !text.is_empty());
        Asked::new(
            (query.database()?, query.collection()?),
            text("filter").map_or(Ok(Filter::all()), |text| Filter::parse(text.as_bytes()))?,
            Sort::parse(text("sort").unwrap_or_default())?,
            Projection::parse(text("fields"))?,
            (query.parsed("limit", "a number")?, query.parsed("offset", "a number from 0 on")?),
            (text("after"), text("hint")),
            query.parsed("explain", "true or false")?,
        )
    }

    fn of_body(request: &Request) -> Result<Asked> {
        let body: Body = request.json()?;
        let name = |name: &str, value: Option<String>| match value {
            Some(value) => Ok(value),
            None => request.query.required(name).map(str::to_owned),
        };
        let place = (DatabaseName::parse(&name("db", body.db)?)?, CollectionName::parse(&name("col", body.col)?)?);
        // An object, or the same text as in a URL.
        let text = |name: &str, value: Option<Box<RawValue>>| match value {
            None => Ok(String::new()),
            Some(value) if value.get().starts_with('{') => Ok(value.get().to_owned()),
            Some(value) => {
                serde_json::from_str::<Option<String>>(value.get()).map(Option::unwrap_or_default).map_err(|_| {
                    Error::bad_request(format!(
                        "{name} is an object such as {{\"age\":1}}, or a text such as \"age,name\""
                    ))
                })
            }
        };
        let filter = body.filter.map_or(Ok(Filter::all()), |filter| Filter::parse(filter.get().as_bytes()))?;
        let (sort, fields) =
            (Sort::parse(&text("sort", body.sort)?)?, Projection::parse(Some(&text("fields", body.fields)?))?);
        let (after, hint) = (body.after.as_deref(), body.hint.as_deref());
        Asked::new(place, filter, sort, fields, (body.limit, body.offset), (after, hint), body.explain)
    }

    fn new(
        (db, col): (DatabaseName, CollectionName),
        filter: Filter,
        sort: Sort,
        fields: Projection,
        (limit, offset): (Option<i64>, Option<usize>),
        (after, hint): (Option<&str>, Option<&str>),
        explain: Option<bool>,
    ) -> Result<Asked> {
        let limit = usize::try_from(limit.unwrap_or(LIMIT)).ok().filter(|limit| *limit > 0);
        let offset = offset.unwrap_or(0);
        let after = after.map(|text| Cursor::parse(text, &filter, &sort)).transpose()?;
        let (hint, explain) = (hint.map(str::to_owned), explain.unwrap_or(false));
        Ok(Asked { db, col, filter, sort, fields, offset, limit, after, hint, explain })
    }

    pub fn find(&self) -> Find<'_> {
        let (after, hint) = (self.after.as_ref(), self.hint.as_deref());
        Find { filter: &self.filter, sort: &self.sort, offset: self.offset, limit: self.limit, after, hint }
    }
}

/// What is known before the first byte of an answer: an error, or the log index and where the next page begins.
type Head = Result<(Option<u64>, Option<String>)>;

async fn query(app: &Arc<App>, request: Request) -> Result<Answer> {
    let asked = Asked::of_query(&request)?;
    answer(app, request, asked).await
}

async fn query_of_body(app: &Arc<App>, request: Request) -> Result<Answer> {
    let asked = Asked::of_body(&request)?;
    answer(app, request, asked).await
}

async fn explained(app: &Arc<App>, request: Request) -> Result<Answer> {
    let asked = Asked { explain: true, ..Asked::of_query(&request)? };
    answer(app, request, asked).await
}

async fn answer(app: &Arc<App>, request: Request, asked: Asked) -> Result<Answer> {
    let (db, col) = (asked.db.clone(), asked.col.clone());
    let is_whole = asked.limit.is_none() || asked.offset > LARGE_OFFSET;
    run(app, &request, (db, col), is_whole, move |out, read| {
        let budget = Budget::new(read.watch(out));
        let source = read.database.source(asked.col.as_str());
        let mut query = asked.find();
        if asked.explain {
            let began = Instant::now();
            let results = find(source, &query, &budget)?;
            let told = explain(results, &query, read.pin.rev(), || began.elapsed())?;
            return Ok(out.whole(Ok((read.pin.index(), None)), BytesMut::from(&told[..]))?);
        }
        // One more than is wanted tells whether there is a next page.
        query.limit = asked.limit.map(|limit| limit.saturating_add(1));
        let mut results = find(Rc::clone(&source), &query, &budget)?;
        let page = Page::read(&mut results, asked.limit)?;
        let next = page.next.as_ref().map(|last| Cursor::of(last, &asked.sort).token(&asked.filter, &asked.sort));
        let head = Ok((read.pin.index(), next));
        let mut comma = false;
        let mut add = |found: &Found, text: &mut BytesMut| {
            if std::mem::replace(&mut comma, true) {
                text.put_u8(b',');
            }
            asked.fields.write(&found.body, text);
        };
        if page.is_all {
            let mut text =
                BytesMut::with_capacity(page.held.iter().map(|found| found.body.len() + 1).sum::<usize>() + 2);
            text.put_u8(b'[');
            page.held.iter().for_each(|found| add(found, &mut text));
            text.put_u8(b']');
            return Ok(out.whole(head, text)?);
        }
        out.begin(head);
        out.write(|text| text.put_u8(b'['))?;
        let mut put = |found: &Found, out: &mut Out<Head>| out.write(|text| add(found, text));
        page.held.iter().try_for_each(|found| put(found, out))?;
        let held = page.held.len();
        drop(page.held);
        if asked.limit.is_none() {
            results.try_for_each(|found| put(&found?, out))?;
        } else if page.left > 0 {
            // What could not be held is read again.
            let rest = Find { offset: asked.offset + held, limit: Some(page.left), ..query };
            find(source, &rest, &budget)?.try_for_each(|found| put(&found?, out))?;
        }
        Ok(out.write(|text| text.put_u8(b']'))?)
    })
    .await
}

/// The beginning of what was found.
struct Page {
    held: Vec<Found>,
    /// Documents of the page that were seen, but not held.
    left: usize,
    /// The page's last document, where there are more behind it.
    next: Option<Found>,
    /// Whether nothing of the answer is missing.
    is_all: bool,
}

impl Page {
    /// Reads a page to its end, and holds a part of it; of an answer without limit, only the beginning.
    fn read(results: &mut impl Iterator<Item = Result<Found>>, limit: Option<usize>) -> Result<Page> {
        let mut page = Page { held: Vec::new(), left: 0, next: None, is_all: true };
        let (mut bytes, mut last) = (0, None);
        for found in results {
            let found = found?;
            if limit.is_some_and(|limit| page.held.len() + page.left == limit) {
                page.next = last.or_else(|| page.held.last().cloned());
                break;
            }
            bytes += found.body.len() + found.id.len();
            if bytes <= PAGE {
                page.held.push(found);
                continue;
            }
            page.is_all = false;
            if limit.is_none() {
                page.held.push(found);
                break;
            }
            page.left += 1;
            last = Some(found);
        }
        Ok(page)
    }
}

async fn counted(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col) = (request.query.database()?, request.query.collection()?);
    let text = |name: &str| request.query.get(name).filter(|text| !text.is_empty());
    let (filter, hint) = (text("filter"), text("hint").map(str::to_owned));
    let is_now = request.query.get("at").is_none() && request.query.get("tx").is_none_or(str::is_empty);
    if filter.is_none() && hint.is_none() && is_now {
        readable(&request.principal, &db)?;
        let index = request.ready_to_read(app).await?;
        return Ok(Answer::json(&CountAnswer { count: app.cluster.state()?.count(&db, &col) })?.index(index));
    }
    let filter = filter.map_or(Ok(Filter::all()), |filter| Filter::parse(filter.as_bytes()))?;
    run(app, &request, (db, col.clone()), false, move |out, read| {
        let budget = Budget::new(read.watch(out));
        let count = count(read.database.source(col.as_str()), &filter, hint.as_deref(), &budget)?;
        let text = format!("{{\"count\":{count}}}");
        Ok(out.whole(Ok((read.pin.index(), None)), BytesMut::from(text.as_bytes()))?)
    })
    .await
}

async fn aggregate(app: &Arc<App>, request: Request) -> Result<Answer> {
    let (db, col) = (request.query.database()?, request.query.collection()?);
    let pipeline = Pipeline::parse(&request.body)?;
    run(app, &request, (db, col.clone()), false, move |out, read| {
        let budget = Budget::new(read.watch(out));
        rows(out, read, pipeline.run(col.as_str(), &read.database, &budget)?)
    })
    .await
}

/// Writes documents as an array. As much of it as fits into a page is worked out before the answer begins, so that what fails
/// there is an error, and no answer that breaks off.
pub(super) fn rows(
    out: &mut Out<Head>,
    read: &Read,
    rows: impl Iterator<Item = Result<impl AsRef<[u8]>>>,
) -> Result<(), Failed> {
    let mut held = BytesMut::from(&b"["[..]);
    for (n, row) in rows.enumerate() {
        let row = row?;
        if n > 0 {
            held.put_u8(b',');
        }
        held.put_slice(row.as_ref());
        if out.has_begun() || held.len() > PAGE {
            out.begin(Ok((read.pin.index(), None)));
            out.write(|text| text.put(held.split()))?;
        }
    }
    held.put_u8(b']');
    Ok(out.whole(Ok((read.pin.index(), None)), held)?)
}

/// What a query reads from.
pub(super) struct Read {
    /// All collections of the database.
    pub database: Database,
    /// The revision that it sees.
    pub pin: Pin,
    /// When it has taken too long.
    pub until: Instant,
    state: State,
    guest: Guest,
}

impl Read {
    /// Tells a long step, whenever it asks, whether it is to go on: as [`Out::watch`], and whether who asked still may.
    pub fn watch<Head>(&self, out: &Out<Head>) -> impl Fn() -> Result<()> + use<Head> {
        let (is_awaited, may) = (out.watch(self.until), self.guest.clone().watch(self.state.clone()));
        move || is_awaited().and_then(|()| may())
    }
}

/// Documents of a collection that are shown otherwise than they are stored.
type Shown = (CollectionName, HashMap<String, Bytes>);

fn laid_over(state: &State, db: &DatabaseName, (col, shown): &Shown, pin: &Pin) -> Result<Rc<dyn Source>> {
    let stored = state.scan(db, col, None, pin).map(|doc| {
        let doc = doc.map_err(|e| Error::internal(e.to_string()))?;
        let id = doc.id.to_string();
        let body = shown.get(&id).cloned().unwrap_or(doc.body);
        Ok((id, body))
    });
    Ok(Rc::new(Held::new(stored.collect::<Result<Vec<_>>>()?)))
}

/// Opens a database at the newest revision; at the one that is asked for; or as a transaction sees it.
fn open(
    state: &State,
    db: DatabaseName,
    shown: &Shown,
    at: Option<(u64, Kept, String)>,
    entered: Option<Entered>,
) -> Result<(Database, Pin)> {
    let pin = match (&entered, &at) {
        (_, Some((rev, kept, user))) => kept.at(state, (&db, &shown.0), *rev, user)?,
        (Some(entered), None) => entered.pin.clone(),
        (None, None) => state.pin(),
    };
    let database = Database::new(state.clone(), db.clone(), pin.clone());
    if !shown.1.is_empty() {
        return Ok((database.with(shown.0.as_str(), laid_over(state, &db, shown, &pin)?), pin));
    }
    // Of another revision nothing is the transaction's own, and what it was never changes.
    let Some(session) = entered.filter(|_| at.is_none()).map(Entered::session) else { return Ok((database, pin)) };
    let seen = move |col: &str| match CollectionName::parse(col) {
        Ok(col) => session.source(&(db.clone(), col)),
        Err(_) => Rc::new(Held::new([])),
    };
    Ok((database.seen(Box::new(seen)), pin))
}

/// Answers from one revision of a database, on a thread that may block. What fails before the answer has begun is an error
/// like any other; what fails later breaks it off. An answer for a `whole` collection may take longer.
pub(super) async fn run(
    app: &Arc<App>,
    request: &Request,
    (db, col): (DatabaseName, CollectionName),
    is_whole: bool,
    answer: impl FnOnce(&mut Out<Head>, &Read) -> Result<(), Failed> + Send + 'static,
) -> Result<Answer> {
    readable(&request.principal, &db)?;
    let entered = request.transaction(app).await?;
    if entered.is_none() {
        request.ready_to_read(app).await?;
    }
    let at: Option<u64> = match request.query.get("at") {
        Some("newest") => Some(NEWEST),
        _ => request.query.parsed("at", "a revision, or newest")?,
    };
    // The revision at which a transaction began is the transaction's own.
    let at = at.filter(|rev| entered.as_ref().is_none_or(|entered| entered.pin.rev() != *rev && *rev != NEWEST));
    let begun = (at == Some(NEWEST)).then(|| (db.clone(), col.clone()));
    let at = at.map(|rev| (rev, app.kept.clone(), request.principal.name.clone()));
    let (state, shown) = (app.cluster.state()?, app.cluster.laid_over(&db, &col)?);
    let total = match request.query.get("timeout") {
        Some(_) => request.call.left(),
        None if is_whole => limits::SCAN,
        None => limits::QUERY,
    };
    let limits = Limits { turn: limits::SCAN_TURN, idle: app.config.send_timeout };
    let guest = Guest::of(request);
    let own = app.shares.queries.wait(&request.principal, 1, limits.turn).await?;
    let (head, answer) = written((&app.scans, &app.lanes, &app.room), limits, move |out: &mut Out<Head>| {
        let _own = own;
        let read = open(&state, db, &(col, shown), at, entered).and_then(|(database, pin)| {
            // The name may be another database's since the right to it was checked.
            guest.check(&state)?;
            Ok(Read { database, pin, until: Instant::now() + total, state, guest })
        });
        let answered = read.map_err(Failed::Answer).and_then(|read| answer(out, &read));
        match answered {
            Err(Failed::Answer(error)) if !out.has_begun() => {
                out.begin(Err(error));
                Ok(())
            }
            Err(Failed::Answer(error)) => Err(error.into()),
            Err(Failed::Broken(broken)) => Err(broken),
            Ok(()) => Ok(()),
        }
    })
    .await?;
    let (index, next) = head?;
    let answer = match index {
        Some(index) => {
            let rev = app.cluster.state()?.rev_of(index);
            if let Some((db, col)) = begun.filter(|_| next.is_none()) {
                app.kept.let_go((&db, &col), rev);
            }
            answer.index(index).header("x-jettra-rev", rev.to_string())
        }
        None => answer,
    };
    Ok(next.into_iter().fold(answer, |answer, next| answer.header("x-jettra-next", next)))
}

/// Why there is no answer, or only a part of one.
pub(super) enum Failed {
    /// What is told, where nothing was written yet.
    Answer(Error),
    Broken(Broken),
}

impl From<Error> for Failed {
    fn from(error: Error) -> Self {
        Failed::Answer(error)
    }
}

impl From<Broken> for Failed {
    fn from(broken: Broken) -> Self {
        Failed::Broken(broken)
    }
}
