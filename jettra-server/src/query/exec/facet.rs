//! `$facet`: several pipelines over the same input, with their results in one document.

use bytes::Bytes;

use super::context::{Executor, StartPlan};
use super::row::{self, Row, Rows};
use crate::document::projection::metadata;
use crate::document::value::compose::{self, ArrayWriter, ObjectWriter};
use crate::error::Result;
use crate::query::logical::{Facets, Input, Pipeline, Plan, placed};
use crate::query::memory::Reservation;

/// A larger input is computed again for each pipeline, which costs less than spilling it.
const MAX_BUFFERED_BYTES: usize = 16 << 20;

pub(super) fn run(
    facets: &Facets,
    input: &Plan,
    executor: &Executor,
    start: StartPlan,
    mut memory: Reservation,
) -> Result<Rows> {
    let mut buffer_memory = memory.sibling();
    let input = match buffered(start(input.clone(), executor)?, &mut buffer_memory)? {
        Some(documents) => {
            &Plan { input: Input::Documents(documents.into()), pipeline: Pipeline::empty(input.pipeline.model) }
        }
        None => input,
    };
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);
    for (name, pipeline) in facets.iter() {
        let mut plan = input.clone();
        plan.pipeline.stages.extend_from_slice(&pipeline.stages);
        write_array(start(plan, executor)?, object.key(name), &mut memory)?;
    }
    object.end();
    compose::check_depth(&out).map_err(|error| placed(error, memory.consumer().name()))?;
    let mut result = Some(Row::Document(out.into()));
    // The result stays reserved until the next operator has finished with it.
    Ok(row::from_fn(move || {
        if result.is_none() {
            memory.clear();
        }
        Ok(result.take())
    }))
}

/// Writes rows as a JSON array, for which it reserves memory.
pub(super) fn write_array(
    rows: impl Iterator<Item = Result<Row>>,
    out: &mut Vec<u8>,
    memory: &mut Reservation,
) -> Result<()> {
    let mut array = ArrayWriter::new(out);
    for row in rows {
        let row = row?;
        memory.grow(row.document().len() + 1)?;
        array.push(&metadata::without(row.document()));
    }
    array.end();
    Ok(())
}

/// All documents, if they fit.
fn buffered(input: Rows, memory: &mut Reservation) -> Result<Option<Vec<Bytes>>> {
    let mut documents = Vec::new();
    for row in input {
        let document = row?.into_document();
        if memory.bytes() > MAX_BUFFERED_BYTES || !memory.try_grow(document.len() + 2 * size_of::<Bytes>())? {
            memory.clear();
            return Ok(None);
        }
        documents.push(document);
    }
    Ok(Some(documents))
}
