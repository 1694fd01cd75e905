//! `$facet`: several pipelines over the same documents, and their answers in one document.

use bytes::Bytes;

use super::memory::Held;
use super::{Context, Input, Pipeline, after};
use crate::document::compose::{self, ArrayWriter, ObjectWriter};
use crate::document::filter::{Place, quoted};
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::query::collections::Documents;

/// Bytes of documents that are kept for the next pipeline. Where there are more, the stages before are run once again
/// for each: a view does not change.
const KEPT: usize = 16 << 20;

#[derive(Debug, Clone)]
pub(super) struct Facet {
    parts: Box<[(Box<str>, Pipeline)]>,
}

impl Facet {
    pub fn parse(json: Value<'_>, at: &Place) -> Result<Facet> {
        if json.kind() != Kind::Object || json == b"{}" {
            return Err(at.error(format!(
                "$facet takes an object of pipelines such as {{\"count\":[…]}}, not {}",
                quoted(json)
            )));
        }
        let parts = json.members().map(|(name, pipeline)| {
            let pipeline = Pipeline::parse_at(pipeline, &at.below(&name))?;
            if let Some(inner) = pipeline.stages.iter().find(|stage| stage.at.ends_with(".$facet")) {
                return Err(Place::of(&inner.at, at.model).error("$facet cannot be nested in $facet"));
            }
            Ok((name.into(), pipeline))
        });
        Ok(Facet { parts: parts.collect::<Result<_>>()? })
    }

    pub fn run<'a>(&'a self, input: Input<'_, 'a>, context: Context<'a>, mut held: Held<'a>) -> Result<Documents<'a>> {
        let kept = kept(input()?, &mut held)?;
        let again = || match &kept {
            Some(documents) => Ok(Box::new(documents.clone().into_iter().map(Ok)) as Documents<'a>),
            None => input(),
        };
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        for (name, pipeline) in &self.parts {
            let mut array = ArrayWriter::new(object.key(name));
            for document in after(&pipeline.stages, &again, context)? {
                let document = document?;
                held.take(document.len() + 1)?;
                array.push(&document);
            }
            array.end();
        }
        object.end();
        compose::check_depth(&out).map_err(|error| super::placed(error, held.at()))?;
        Ok(Box::new(std::iter::once(Ok(out.into()))))
    }
}

/// All documents, where they are few enough.
fn kept<'a>(input: Documents<'a>, held: &mut Held<'_>) -> Result<Option<Vec<Bytes>>> {
    let (mut documents, mut bytes) = (Vec::new(), 0);
    for document in input {
        let document = document?;
        bytes += document.len() + size_of::<Bytes>();
        if bytes > KEPT {
            return Ok(None);
        }
        documents.push(document);
    }
    Ok(held.take(bytes).is_ok().then_some(documents))
}
