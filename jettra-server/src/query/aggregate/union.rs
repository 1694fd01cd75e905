//! `$unionWith`: the documents of another collection, after those of the input.

use super::{Context, Pipeline};
use crate::document::filter::Filter;
use crate::document::place::{Place, quoted};
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::query::collections::Documents;

#[derive(Debug, Clone)]
pub(super) struct Union {
    collection: Box<str>,
    pipeline: Pipeline,
}

impl Union {
    /// Parses a collection name, or `{"coll":…,"pipeline":[…]}`.
    pub fn parse(json: Value<'_>, at: &Place) -> Result<Union> {
        let name = json.member("coll").unwrap_or(json);
        if name.kind() != Kind::String || json.members().any(|(name, _)| name != "coll" && name != "pipeline") {
            let forms = "a collection name or {\"coll\":…,\"pipeline\":[…]}";
            return Err(at.error(format!("$unionWith takes {forms}, not {}", quoted(json))));
        }
        let stages = json.member("pipeline").unwrap_or(at.model.value(b"[]"));
        let pipeline = Pipeline::parse_at(stages, &Place { has_text_ids: at.model.is_json(), ..at.below("pipeline") })?;
        Ok(Union { collection: name.text().into(), pipeline })
    }

    /// The other collection is read only after the input ends, so a `$limit` can avoid it.
    pub fn run<'a>(&'a self, input: Documents<'a>, context: Context<'a>) -> Documents<'a> {
        let start = move || {
            let documents = self.pipeline.run_on(&self.collection, Filter::all(context.model), context);
            documents.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))
        };
        Box::new(input.chain(std::iter::once_with(start).flatten()))
    }
}
