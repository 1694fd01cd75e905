//! The projection of a find.

use bytes::{Bytes, BytesMut};

use super::demand::Demand;
use crate::document::extended::Typed;
use crate::document::filter::ParseContext;
use crate::document::path::field_set::FieldSet;
use crate::document::path::set::PathSet;
use crate::document::projection::QueryProjection;
use crate::document::projection::metadata::{self, Meta, MetaSet};
use crate::document::projection::reshape::Shape;
use crate::document::value::Kind;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::private_keys;
use crate::document::{Collate, Collation, Filter, Value, ValueModel, json};
use crate::error::Result;
use crate::limits::PARSED_BYTES_PER_BYTE;

/// The fields that a find returns.
#[derive(Debug, Clone)]
pub struct FindProjection {
    form: Form,
    memory: usize,
    metadata: MetaSet,
}

#[derive(Debug, Clone)]
enum Form {
    /// Included or excluded paths, `$slice`, `$elemMatch` and `$`.
    Paths(QueryProjection),
    /// Expressions or nested objects, as in `$project`.
    Computed(Shape),
    /// A projection, and the `$meta` fields that are added to its result. They do not make it an inclusion.
    WithMetadata(Box<FindProjection>, Shape),
    /// `returnKey`: the index key in place of the document.
    IndexKey,
    /// `showRecordId`: a projection, followed by the field `$recordId`.
    WithRecordId(Box<FindProjection>),
}

impl Collate for FindProjection {
    fn collate(&mut self, collation: &Collation) {
        match &mut self.form {
            Form::Paths(paths) => paths.collate(collation),
            Form::Computed(shape) => shape.collate(collation),
            Form::WithMetadata(fields, _) | Form::WithRecordId(fields) => fields.collate(collation),
            Form::IndexKey => {}
        }
    }
}

impl FindProjection {
    pub fn whole(model: ValueModel) -> Self {
        FindProjection { form: Form::Paths(QueryProjection::whole(model)), memory: 0, metadata: MetaSet::default() }
    }

    pub fn index_key() -> Self {
        let mut metadata = MetaSet::default();
        metadata.add(Meta::IndexKey);
        FindProjection { form: Form::IndexKey, memory: 0, metadata }
    }

    #[must_use]
    pub fn with_record_id(self) -> Self {
        FindProjection { memory: self.memory, metadata: self.metadata, form: Form::WithRecordId(Box::new(self)) }
    }

    /// Parses a JSON object or a comma-separated list of paths.
    pub fn parse(text: Option<&str>, model: ValueModel) -> Result<Self> {
        let object = text.filter(|text| text.trim_start().starts_with('{'));
        match object.and_then(|text| json::compact(text.as_bytes(), model).ok()) {
            Some(json) if is_computed(model.value(&json)) => Self::of_json(model.value(&json)),
            _ => Ok(FindProjection {
                form: Form::Paths(QueryProjection::parse(text, model)?),
                memory: PARSED_BYTES_PER_BYTE * text.map_or(0, str::len),
                metadata: MetaSet::default(),
            }),
        }
    }

    /// Parses a JSON object.
    pub fn of_json(json: Value<'_>) -> Result<Self> {
        private_keys::check(&json)?;
        let memory = PARSED_BYTES_PER_BYTE * json.len();
        if !is_computed(json) {
            return Ok(FindProjection {
                form: Form::Paths(QueryProjection::of_json(json)?),
                memory,
                metadata: MetaSet::default(),
            });
        }
        let at = ParseContext::query(json.model()).below("$project");
        if json.members().any(|(_, choice)| choice.member("$meta").is_some()) {
            let [others, added] =
                [false, true].map(|is_meta| members_where(json, |choice| choice.member("$meta").is_some() == is_meta));
            let others = Box::new(Self::of_json(at.model.value(&others))?);
            let memory = memory.max(others.memory);
            *at.together.metadata.lock() = others.metadata;
            let form = Form::WithMetadata(others, Shape::add_fields(at.model.value(&added), &at)?);
            return Ok(FindProjection { form, memory, metadata: *at.together.metadata.lock() });
        }
        let form = Form::Computed(Shape::project(json, &at)?);
        let metadata = *at.together.metadata.lock();
        Ok(FindProjection { form, metadata, memory: memory + at.together.compiled_bytes() })
    }

    pub fn is_whole(&self) -> bool {
        matches!(&self.form, Form::Paths(paths) if paths.fields.is_whole() && paths.arrays.is_empty())
    }

    /// Whether it only includes or excludes paths.
    pub fn is_plain(&self) -> bool {
        matches!(&self.form, Form::Paths(paths) if paths.arrays.is_empty())
    }

    /// What it needs of a document, if an index could hold that.
    pub(in crate::query) fn demand(&self) -> Option<Demand> {
        let Form::Paths(paths) = &self.form else { return None };
        let (has_id, field) = paths.fields.single_field().filter(|_| paths.arrays.is_empty())?;
        Some(Demand::Fields { has_id, field: field.map(Into::into) })
    }

    /// The paths on which its result depends, apart from `_id`.
    pub fn reads(&self) -> PathSet {
        match &self.form {
            Form::Paths(paths) => paths.reads(),
            Form::Computed(shape) => shape.inputs(FieldSet::ALL).into(),
            Form::WithMetadata(..) | Form::IndexKey | Form::WithRecordId(_) => PathSet::All,
        }
    }

    pub fn is_computed(&self) -> bool {
        !matches!(self.form, Form::Paths(_))
    }

    pub fn has_metadata(&self) -> bool {
        matches!(self.form, Form::WithMetadata(..))
    }

    pub fn has_positional(&self) -> bool {
        matches!(&self.form, Form::Paths(paths) if paths.arrays.has_positional())
    }

    pub(super) fn metadata(&self) -> MetaSet {
        self.metadata
    }

    pub(super) fn memory(&self) -> usize {
        self.memory
    }

    /// Projects a document that `filter` selected.
    ///
    /// # Errors
    /// `bad_request` if an expression fails, or if the filter selects no element for `$`.
    pub fn apply(&self, document: Bytes, filter: &Filter) -> Result<Bytes> {
        let QueryProjection { fields, arrays } = match &self.form {
            Form::Computed(shape) => return shape.apply(&document, None, "$project"),
            Form::WithMetadata(others, added) => {
                let values = metadata::of(&document).unwrap_or(b"{}");
                return added.apply(
                    &metadata::attach(others.apply(document.clone(), filter)?, values),
                    None,
                    "$project",
                );
            }
            Form::IndexKey => {
                let key = Meta::IndexKey.of(filter.model().value(&document))?;
                return Ok(Bytes::copy_from_slice(key.map_or(b"{}", Value::bytes)));
            }
            Form::WithRecordId(others) => {
                let id = record_id(filter.model().value(&document));
                let fields = metadata::detach(others.apply(document, filter)?);
                let comma: &[u8] = if fields == "{}" { b"" } else { b"," };
                return Ok([&fields[..fields.len() - 1], comma, br#""$recordId":"#, &id, b"}"].concat().into());
            }
            Form::Paths(paths) => paths,
        };
        let document = arrays.narrow(metadata::detach(document), filter)?;
        if fields.is_whole() {
            return Ok(document);
        }
        let mut out = BytesMut::with_capacity(document.len().min(256));
        fields.write(&document, &mut out);
        Ok(out.freeze())
    }
}

/// Documents are stored by `_id` and have no number, so a record is identified by 63 bits of a hash of that key.
fn record_id(document: Value<'_>) -> Vec<u8> {
    let hash = blake3::hash(&document.member("_id").unwrap_or(document).order_key());
    let id = i64::from_be_bytes(std::array::from_fn(|n| hash.as_bytes()[n])) & i64::MAX;
    if document.model().is_bson() { Typed::Long(id).to_json() } else { id.to_string().into_bytes() }
}

fn members_where(json: Value<'_>, is_kept: impl Fn(Value<'_>) -> bool) -> Vec<u8> {
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);
    for (name, value) in json.members().filter(|(_, value)| is_kept(*value)) {
        object.key(&name).extend_from_slice(&value);
    }
    object.end();
    out
}

fn is_computed(projection: Value<'_>) -> bool {
    projection.members().any(|(_, choice)| match choice.kind() {
        Kind::Number | Kind::False | Kind::True => false,
        _ => match choice.member("$slice") {
            // The expression of that name takes an array.
            Some(operand) => operand.elements().any(|argument| argument.kind() != Kind::Number),
            None => choice.member("$elemMatch").is_none(),
        },
    })
}
