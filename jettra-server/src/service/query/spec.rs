//! The options of a query.

use serde::{Deserialize, Serialize};

use crate::document::{Collation, CollectionName, Filter, Sort, ValueModel};
use crate::error::Result;
use crate::query::Cursor;
use crate::query::logical::{FindProjection, IndexChoice, Scan};
use crate::service::budgets::parsing::ParseCost;

/// The number of documents that a query returns by default.
const DEFAULT_LIMIT: i64 = 100;

/// A query as the client wrote it.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct FindSpec {
    /// A filter as JSON.
    pub filter: Option<String>,
    /// A JSON object, or a list of paths such as `age:desc,name`.
    pub sort: Option<String>,
    /// The projection: a JSON object or a list of paths.
    pub fields: Option<String>,
    /// Zero or less returns all documents.
    pub limit: Option<i64>,
    pub offset: Option<usize>,
    /// The cursor that the previous page returned.
    pub after: Option<String>,
    /// The name of the index to use.
    pub hint: Option<String>,
    /// A collation as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<String>,
    /// The revision to read, or [`NEWEST`](crate::service::query::snapshots::NEWEST) to open a snapshot for later pages.
    pub at: Option<u64>,
}

/// A count as the client wrote it; the fields are those of [`FindSpec`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct CountSpec {
    pub filter: Option<String>,
    pub hint: Option<String>,
    /// A collation as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<String>,
    pub at: Option<u64>,
}

impl FindSpec {
    pub fn cost(&self) -> ParseCost {
        ParseCost::of_json([&self.filter, &self.sort, &self.fields].into_iter().flatten())
    }

    pub fn parse(self, collection: &CollectionName, model: ValueModel) -> Result<(Scan, FindProjection)> {
        let fields = FindProjection::parse(self.fields.as_deref(), model)?;
        let filter = parse_filter(self.filter.as_deref(), model)?;
        let sort = filter.order(Sort::parse(self.sort.as_deref().unwrap_or_default(), model)?)?;
        let limit = usize::try_from(self.limit.unwrap_or(DEFAULT_LIMIT)).ok().filter(|limit| *limit > 0);
        let after = self.after.map(|text| Cursor::parse(&text, &filter, &sort)).transpose()?;
        let (offset, hint) = (self.offset.unwrap_or(0), self.hint.map(IndexChoice::Name));
        let collation = Collation::of_text(self.collation.as_deref())?;
        Ok((Scan { sort, collation, offset, limit, after, hint, ..Scan::new(collection.as_str(), filter) }, fields))
    }
}

pub fn parse_filter(json: Option<&str>, model: ValueModel) -> Result<Filter> {
    json.map_or(Ok(Filter::all(model)), |json| Filter::parse(json.as_bytes(), model))
}
