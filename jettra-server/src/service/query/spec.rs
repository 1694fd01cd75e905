//! The options of a query.

use serde::{Deserialize, Serialize};

use crate::document::projection::{ArrayProjections, QueryProjection};
use crate::document::{Filter, Projection, Sort, ValueModel};
use crate::error::Result;
use crate::query::{Cursor, Find};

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
    /// The revision to read, or [`NEWEST`](crate::service::snapshots::NEWEST) to open a snapshot for later pages.
    pub at: Option<u64>,
}

/// A count as the client wrote it; the fields are those of [`FindSpec`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct CountSpec {
    pub filter: Option<String>,
    pub hint: Option<String>,
    pub at: Option<u64>,
}

/// A parsed [`FindSpec`].
pub struct ParsedFind {
    pub filter: Filter,
    pub sort: Sort,
    pub fields: Projection,
    /// Applied before `fields`. Empty unless the query was parsed by [`ParsedFind::parse_with_arrays`].
    pub arrays: ArrayProjections,
    pub offset: usize,
    /// `None` returns all documents.
    pub limit: Option<usize>,
    after: Option<Cursor>,
    hint: Option<String>,
}

impl ParsedFind {
    pub fn parse(spec: FindSpec, model: ValueModel) -> Result<Self> {
        let filter = parse_filter(spec.filter.as_deref(), model)?;
        let sort = Sort::parse(spec.sort.as_deref().unwrap_or_default(), model)?;
        let fields = Projection::parse(spec.fields.as_deref(), model)?;
        let limit = usize::try_from(spec.limit.unwrap_or(DEFAULT_LIMIT)).ok().filter(|limit| *limit > 0);
        let after = spec.after.map(|text| Cursor::parse(&text, &filter, &sort)).transpose()?;
        Ok(ParsedFind {
            filter,
            sort,
            fields,
            arrays: ArrayProjections::default(),
            offset: spec.offset.unwrap_or(0),
            limit,
            after,
            hint: spec.hint,
        })
    }

    /// The input of the query engine.
    /// Parses a query whose projection may use `$slice`, `$elemMatch` and `$`.
    pub fn parse_with_arrays(spec: FindSpec, model: ValueModel) -> Result<Self> {
        let QueryProjection { arrays, fields } = QueryProjection::parse(spec.fields.as_deref(), model)?;
        Ok(ParsedFind { arrays, fields, ..ParsedFind::parse(FindSpec { fields: None, ..spec }, model)? })
    }

    pub fn as_find(&self) -> Find<'_> {
        let (after, hint) = (self.after.as_ref(), self.hint.as_deref());
        Find { filter: &self.filter, sort: &self.sort, offset: self.offset, limit: self.limit, after, hint }
    }
}

pub(super) fn parse_filter(json: Option<&str>, model: ValueModel) -> Result<Filter> {
    json.map_or(Ok(Filter::all(model)), |json| Filter::parse(json.as_bytes(), model))
}
