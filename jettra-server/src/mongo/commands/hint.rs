//! The field `hint`. A plan never changes a result, so the order of the hinted index becomes a sort.

use crate::dialect::Modification;
use crate::document::index_pattern::KeyPattern;
use crate::document::{CollectionName, Filter, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::mongo::decode::Target;
use crate::mongo::failure::unsupported;
use crate::mongo::fields::Fields;
use crate::mongo::request::Request;
use crate::query::logical::{IndexChoice, Scan};
use crate::service::{Namespace, indexes};

/// The hinted index, if any.
#[derive(Clone, Default)]
pub struct Hint {
    name: Option<String>,
    /// The order of its keys, unless the command has a sort.
    order: Option<Sort>,
    /// Whether it names the `_id` index, whose order also applies to a capped collection.
    is_by_id: bool,
}

/// Finds the index in the field `hint`. One that would omit documents is rejected.
pub async fn hinted_index(request: &Request<'_>, namespace: &Namespace, fields: &Fields<'_>) -> Result<Hint> {
    let Some(hint) = fields.json("hint", Target::Bson)?.filter(|hint| hint != b"{}") else {
        return Ok(Hint::default());
    };
    let hint = ValueModel::Bson.value(&hint);
    let keys = KeyPattern::of_json(hint).ok();
    if hint == br#""_id_""#
        || hint.member("$natural").is_some()
        || Sort::of_json(hint).is_ok_and(|sort| sort.is_by_id())
    {
        return Ok(Hint { name: Some("_id".to_owned()), order: None, is_by_id: hint.member("$natural").is_none() });
    }
    let is_unsorted = fields.document("sort")?.is_none_or(|sort| sort.is_empty());
    let list = indexes::list(request.service, &request.context, namespace).await?;
    let mut definitions = list.indexes.iter().map(|(index, _)| &index.definition).filter(|index| !index.hidden);
    match definitions
        .find(|index| keys.as_ref().map_or_else(|| index.name == hint.text(), |keys| index.has_pattern(keys)))
    {
        Some(index) if index.sparse || index.filter.is_some() => {
            Err(unsupported("a hint that names a sparse or partial index"))
        }
        Some(index) => {
            let order = (is_unsorted && index.special.is_none()).then(|| Sort::new(index.keys.clone(), index.model));
            Ok(Hint { name: Some(index.name.clone()), order, is_by_id: false })
        }
        None if list.documents > 0 => Err(Error::bad_request("hint provided does not correspond to an existing index")),
        None => Ok(Hint::default()),
    }
}

/// A scan that uses the hinted index if that can serve it.
pub fn hinted_scan(collection: &CollectionName, filter: Filter, hint: Hint) -> Scan {
    Scan { hint: hint.name.map(IndexChoice::Name), is_hint_optional: true, ..Scan::new(collection.as_str(), filter) }
}

impl Hint {
    /// The order of the results, given the command's own sort.
    pub fn order_or(&self, sort: Sort) -> Sort {
        self.order.clone().unwrap_or(if self.is_by_id { sort.ignoring_insertion() } else { sort })
    }

    /// Makes an update or a delete use the index, and choose a single document in its order.
    pub fn steer(self, modification: &mut Modification) {
        modification.condition.hint = self.name;
        if let Some(order) = self.order.filter(|_| !modification.is_many) {
            modification.sort = order;
        }
    }
}
