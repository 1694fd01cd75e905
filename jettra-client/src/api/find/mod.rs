//! The query builder, and the cursor that fetches a query's results page by page.

mod collect;

use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::client::{JettraClient, decode};
use crate::codec::Codec;
use crate::document::Document;
use crate::error::{Error, Result};
use crate::json::JsonSlice;
use crate::options::QueryOptions;
use crate::request::{Request, place};
use crate::retry::Safety;
use crate::task::InFlight;
use crate::wire::Explanation;

const QUERY: &str = "/api/query";
/// The default number of documents per request.
const DEFAULT_PAGE_SIZE: u64 = 500;

/// A query from [`Collection::find`](crate::Collection::find). By default it returns all matching documents in `_id`
/// order.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use serde_json::{Value, json};
///
/// let users = client.collection::<Value>("shop", "users");
/// users.save_many(&[json!({"_id":"ada","born":1815}), json!({"_id":"grace","born":1906})]).await?;
///
/// let youngest = users.find(json!({})).sort("born:desc").limit(1).all().await?;
/// assert_eq!(youngest, [json!({"_id":"grace","born":1906})]);
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone)]
#[must_use = "a query does nothing until `all`, `into_stream`, `stream` or `explain` is called"]
pub struct Find<T> {
    query: Query,
    codec: Codec,
    documents: PhantomData<fn() -> T>,
}

/// The part of a [`Find`] that does not depend on the type of its documents.
#[derive(Debug, Clone)]
struct Query {
    client: JettraClient,
    database: String,
    collection: String,
    options: QueryOptions,
    /// The number of documents per request.
    page: u64,
    /// Whether all pages must have the revision of the first.
    is_snapshot: bool,
}

impl<T> Find<T> {
    pub(super) fn new(client: &JettraClient, place: (&str, &str), options: QueryOptions, codec: Codec) -> Find<T> {
        let query = Query {
            client: client.clone(),
            database: place.0.to_owned(),
            collection: place.1.to_owned(),
            options,
            page: DEFAULT_PAGE_SIZE,
            is_snapshot: false,
        };
        Find { query, codec, documents: PhantomData }
    }

    /// Sets the order: `born:desc,name`, or `json!({"born":-1,"name":1})`. Ties are ordered by `_id`.
    pub fn sort(mut self, order: impl ToString) -> Self {
        self.query.options.sort = Some(order.to_string());
        self
    }

    /// Sets the maximum number of documents; 0 means all.
    pub fn limit(mut self, limit: u64) -> Self {
        self.query.options.limit = Some(limit);
        self
    }

    /// Skips this many documents.
    pub fn offset(mut self, offset: u64) -> Self {
        self.query.options.offset = Some(offset);
        self
    }

    /// Selects the fields to return: `name,address.city` includes only those, and `json!({"notes":0})` excludes one.
    pub fn fields(mut self, fields: impl ToString) -> Self {
        self.query.options.fields = Some(fields.to_string());
        self
    }

    /// Forces the query to use the index with this name.
    pub fn hint(mut self, index: impl Into<String>) -> Self {
        self.query.options.hint = Some(index.into());
        self
    }

    /// Compares strings by the rules of a language. `json!({"locale":"en","strength":2})` ignores case.
    pub fn collation(mut self, collation: impl ToString) -> Self {
        self.query.options.collation = Some(collation.to_string());
        self
    }

    /// Reads all pages at the revision of the first. If that snapshot expires or its node stops, the next page fails
    /// with code `compacted`.
    pub fn snapshot(mut self) -> Self {
        self.query.is_snapshot = true;
        self
    }

    /// Sets the number of documents per request. The default is 500. The client reduces it if a response is too large.
    pub fn page(mut self, documents: u64) -> Self {
        self.query.page = documents.max(1);
        self
    }

    /// Runs the query and returns its plan and cost instead of the documents.
    ///
    /// # Errors
    /// See [`Found::next`].
    pub async fn explain(self) -> Result<Explanation> {
        let Query { client, database, collection, options, .. } = self.query;
        client.call_json(query(&database, &collection, &options, true)?.without_attempt_timeout()).await
    }

    /// Returns a cursor that can continue after an error. For a `futures::Stream`, use
    /// [`into_stream`](Find::into_stream).
    pub fn stream(self) -> Found<T> {
        Found {
            pages: Pages::new(self.query),
            fetch: InFlight::new(),
            page: Vec::new().into_iter(),
            codec: self.codec,
            documents: PhantomData,
        }
    }
}

/// A cursor over the result of a query, from [`Find::stream`].
///
/// It buffers one page, and each page is read at its own revision. An unchanged document is returned exactly once. A
/// document that moves in the sort order between pages may be returned twice or missed, unless you use
/// [`Find::snapshot`].
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let client = node.client();
/// use jettra_client::Document;
/// use serde_json::json;
///
/// let letters = client.collection::<Document>("shop", "letters");
/// for id in ["a", "b", "c"] {
///     client.update("shop", "letters", id, r#"{"to":"ada"}"#).await?;
/// }
/// let mut found = letters.find(json!({"to":"ada"})).page(2).stream();
/// let mut ids = String::new();
/// while let Some(letter) = found.next().await? {
///     ids.push_str(letter.id().expect("every document has one"));
/// }
/// assert_eq!(ids, "abc");
/// # Ok(())
/// # }
/// ```
///
/// [`into_stream`](Found::into_stream) converts it to a `futures::Stream`.
#[derive(Debug)]
pub struct Found<T> {
    pages: Pages,
    /// The next page, and the position after it.
    fetch: InFlight<(Vec<Document>, Pages)>,
    page: std::vec::IntoIter<Document>,
    codec: Codec,
    documents: PhantomData<fn() -> T>,
}

impl<T: DeserializeOwned> Found<T> {
    /// Returns the next document, or `None` at the end.
    ///
    /// This method is cancel safe. After an error, calling it again continues after the last document.
    ///
    /// # Errors
    /// Code `bad_request` for an invalid filter, order or hint; `too_large` if the sort does not fit in the node's
    /// memory, in which case the message suggests an index. [`Error::InvalidInput`] if the document does not match `T`.
    pub async fn next(&mut self) -> Result<Option<T>> {
        loop {
            if let Some(document) = self.page.next() {
                return document.decode(self.codec).map(Some);
            }
            if !self.pages.has_more {
                return Ok(None);
            }

            let fetch = || {
                let mut pages = self.pages.clone();
                async move { Ok((pages.next().await?, pages)) }
            };
            let (documents, pages) = self.fetch.resume_or(fetch).await?;
            self.page = documents.into_iter();
            self.pages = pages;
        }
    }
}

/// A position in the pages of a query.
#[derive(Debug, Clone)]
struct Pages {
    query: Query,
    /// The rest of the query's limit.
    left: Option<u64>,
    has_more: bool,
    /// The revision of the last page.
    rev: Option<u64>,
}

impl Pages {
    fn new(mut query: Query) -> Pages {
        if query.is_snapshot {
            query.options.at = Some(NEWEST);
        }
        Pages { left: query.options.limit.filter(|limit| *limit > 0), query, has_more: true, rev: None }
    }

    async fn next(&mut self) -> Result<Vec<Document>> {
        let query = &mut self.query;
        let page = loop {
            let size = self.left.map_or(query.page, |left| left.min(query.page));
            let options = QueryOptions { limit: Some(size), ..query.options.clone() };
            match query.client.page(&query.database, &query.collection, &options).await {
                Err(Error::AnswerTooLarge { .. }) if size > 1 => query.page = size / 2,
                page => break page?,
            }
        };

        self.left = self.left.map(|left| left.saturating_sub(page.documents.len() as u64));
        self.has_more = page.next.is_some() && self.left != Some(0);
        self.rev = page.rev;

        // The next page starts after this one, and in a snapshot at the revision that the node has opened.
        query.options.offset = None;
        query.options.after = page.next;
        if query.options.at == Some(NEWEST) {
            query.options.at = page.rev.or(Some(NEWEST));
        }
        Ok(page.documents)
    }
}

/// One page of a query's result.
struct Page {
    documents: Vec<Document>,
    /// The `after` token of the next page, or `None` on the last page.
    next: Option<String>,
    /// The revision at which the page was read.
    rev: Option<u64>,
}

impl JettraClient {
    async fn page(&self, database: &str, collection: &str, options: &QueryOptions) -> Result<Page> {
        let request = query(database, collection, options, false)?;
        let name = request.name();
        let answer = self.call(request).await?;
        Ok(Page { documents: decode(&name, false, &answer.body)?, next: answer.next, rev: answer.signs.rev })
    }
}

/// The body of `POST /api/query`.
#[derive(Serialize)]
struct Body<'a> {
    db: &'a str,
    col: &'a str,
    filter: JsonSlice<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sort: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    fields: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    limit: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    offset: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    after: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    collation: Option<JsonSlice<'a>>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    explain: bool,
}

/// Builds the request of a query. It is a POST if the query has a filter, which can be very long, or does not fit in a URL.
pub(crate) fn query(database: &str, collection: &str, options: &QueryOptions, explain: bool) -> Result<Request> {
    let request = short_query(database, collection, options, explain)?;
    // An explicit timeout suggests a slow query. Do not abandon it after the attempt timeout to restart it on another node.
    Ok(if options.read.timeout.is_some() { request.without_attempt_timeout() } else { request })
}

fn short_query(database: &str, collection: &str, options: &QueryOptions, explain: bool) -> Result<Request> {
    let filter = options.filter.as_deref().filter(|filter| !is_everything(filter));
    if filter.is_none() {
        let request = place(Request::read(QUERY), database, collection)
            .maybe("limit", options.limit)
            .maybe("offset", options.offset)
            .maybe("sort", options.sort.as_ref())
            .maybe("fields", options.fields.as_ref())
            .maybe("after", options.after.as_ref())
            .maybe("hint", options.hint.as_ref())
            .maybe("collation", options.collation.as_ref())
            .maybe("at", at(options))
            .maybe("explain", explain.then_some(true))
            .reading(&options.read);
        if request.fits_in_url() {
            return Ok(request);
        }
    }

    let body = Body {
        db: database,
        col: collection,
        filter: json("the filter", filter.unwrap_or("{}"))?,
        sort: options.sort.as_deref(),
        fields: options.fields.as_deref(),
        limit: options.limit,
        offset: options.offset,
        after: options.after.as_deref(),
        hint: options.hint.as_deref(),
        collation: options.collation.as_deref().map(|text| json("the collation", text)).transpose()?,
        explain,
    };
    let body = serde_json::to_vec(&body)
        .map_err(|error| Error::invalid(format!("cannot serialize the query as JSON: {error}")))?;
    let request = Request::post(QUERY, Safety::Read).bytes(body.into()).maybe("at", at(options)).reading(&options.read);
    Ok(Request { database: Some(database.to_owned()), collection: Some(collection.to_owned()), ..request })
}

/// The value of `at` that is sent as `newest`: the node opens a snapshot of its latest revision for the later pages.
const NEWEST: u64 = u64::MAX;

fn at(options: &QueryOptions) -> Option<String> {
    options.at.map(|at| if at == NEWEST { "newest".to_owned() } else { at.to_string() })
}

/// Whether a filter is empty, and therefore matches every document.
pub(super) fn is_everything(filter: &str) -> bool {
    filter.split_whitespace().all(|part| matches!(part, "{}" | "{" | "}"))
}

/// Validates `text` as JSON. `what` names the value in the error message.
pub(super) fn json<'a>(what: &str, text: &'a str) -> Result<JsonSlice<'a>> {
    serde_json::from_str(text).map_err(|error| Error::invalid(format!("{what} is not JSON: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::ReadOptions;

    #[test]
    fn a_filter_travels_in_the_body_and_nothing_else_does() {
        let plain = query("shop", "users", &QueryOptions::new().sort("born:desc").filter(" { } "), true).unwrap();
        assert_eq!((plain.query.as_str(), &plain.body), ("db=shop&col=users&sort=born%3Adesc&explain=true", &None));
        let options = QueryOptions::new().filter("{\"n\": 1.50}").after("x").read(ReadOptions::new().min_index(7));
        let long = query("shop", "users", &options, false).unwrap();
        assert_eq!(long.query, "min_index=7");
        assert_eq!(long.body.unwrap(), r#"{"db":"shop","col":"users","filter":{"n": 1.50},"after":"x"}"#);
        let wrong = query("shop", "users", &QueryOptions::new().filter("{born: 1815}"), false).unwrap_err();
        assert!(wrong.to_string().starts_with("the filter is not JSON: key must be a string"), "{wrong}");
    }
}
