//! The field `hint`. A plan never changes a result, so the order of the hinted index becomes a sort, and the
//! condition of a sparse or partial index becomes a part of the filter.

use std::sync::Arc;

use serde_json::json;

use super::arguments::{Arguments, Usage, unsupported};
use super::parser::{Parser, collation};
use crate::dialect::operation::Modification;
use crate::document::filter::{Condition, Test};
use crate::document::index::pattern::KeyPattern;
use crate::document::index::special::Layout;
use crate::document::path::Path;
use crate::document::{Collation, CollectionName, Filter, IndexDefinition, Sort, ValueModel};
use crate::error::{Error, Result};
use crate::query::logical::{IndexChoice, Scan};

/// The hinted index, if any.
#[derive(Clone, Default)]
pub struct Hint {
    name: Option<String>,
    /// The order of its keys and their collation, unless the command has a sort.
    order: Option<(Sort, Collation)>,
    /// Whether it names the `_id` index, whose order also applies to a capped collection.
    is_by_id: bool,
    /// The documents that the index contains, if it omits some.
    members: Option<Filter>,
}

/// The secondary indexes of a collection, among which a hint chooses.
pub struct Indexes {
    pub definitions: Vec<Arc<IndexDefinition>>,
    pub has_documents: bool,
    /// The default collation of the collection.
    pub collation: Collation,
}

/// The index of this name. One with the default name of a text statement also has a driver's default name, which
/// `createIndexes` accepts for it.
pub fn named_index<'a>(
    mut all: impl Iterator<Item = &'a IndexDefinition> + Clone,
    name: &str,
) -> Option<&'a IndexDefinition> {
    all.clone().find(|index| index.name == name).or_else(|| {
        all.find(|index| index.name == IndexDefinition::name_of(&index.keys) && index.pattern().driver_name() == name)
    })
}

/// Of several indexes with the same keys, only one that omits no document is a safe choice.
fn unambiguous<'a>(indexes: &[&'a IndexDefinition]) -> Result<Option<&'a IndexDefinition>> {
    if indexes.len() < 2 {
        return Ok(indexes.first().copied());
    }
    let complete = indexes.iter().copied().find(|index| members(index).is_none());
    complete.map(Some).ok_or_else(|| Error::bad_request("the hint matches several indexes: give the name of one"))
}

fn members(index: &IndexDefinition) -> Option<Filter> {
    let mut present: Vec<_> = match index.special.as_ref().map(|special| &special.layout) {
        Some(Layout::Geo(layout)) => {
            layout.fields.iter().filter_map(|field| has_geometry(&field.path, index.model)).collect()
        }
        _ if index.sparse => index.keys.iter().map(|key| Test::At(key.path.clone(), Condition::Exists(true))).collect(),
        _ => Vec::new(),
    };
    let sparse = if present.len() > 1 { Some(Test::Any(present)) } else { present.pop() };
    let sparse = sparse.map(|test| Filter::new(test, index.model));
    sparse.into_iter().chain(index.filter.clone()).reduce(Filter::and)
}

/// A geospatial index admits no other array or object at its path than geometries and empty ones.
fn has_geometry(path: &Path, model: ValueModel) -> Option<Test> {
    let filter = json!({ path.text(): { "$type": ["object", "array"], "$nin": [[], {}] } });
    Filter::parse(filter.to_string().as_bytes(), model).ok().map(|filter| filter.test)
}

/// A scan that uses the hinted index if that can serve it.
pub(super) fn hinted_scan(parser: &Parser, collection: &CollectionName, filter: Filter, hint: Hint) -> Scan {
    let filter = hint.members.filter(|members| !filter.implies(members)).into_iter().fold(filter, Filter::and);
    Scan {
        hint: hint.name.map(IndexChoice::Name),
        is_hint_optional: true,
        time: Some(parser.variables.time()),
        ..Scan::new(collection.as_str(), filter)
    }
}

impl Hint {
    /// Parses a hint that is absent or names `_id` or `$natural`. Any other needs [`Hint::secondary`].
    pub fn built_in(fields: &dyn Arguments) -> Result<Option<Hint>> {
        let Some(json) = fields.to_json("hint", Usage::Option)?.filter(|hint| hint != b"{}") else {
            return Ok(Some(Hint::default()));
        };

        let hint = fields.option_model().value(&json);
        let is_natural = hint.member("$natural").is_some();
        if !is_natural && json != br#""_id_""# && !Sort::of_json(hint).is_ok_and(|sort| sort.is_by_id()) {
            return Ok(None);
        }
        Ok(Some(Hint { name: Some("_id".to_owned()), is_by_id: !is_natural, ..Hint::default() }))
    }

    /// Parses a hint that names a secondary index.
    pub fn secondary(fields: &dyn Arguments, indexes: &Indexes) -> Result<Hint> {
        let Some(json) = fields.to_json("hint", Usage::Option)? else { return Ok(Hint::default()) };
        let hint = fields.option_model().value(&json);
        let is_unsorted = fields.to_object("sort", Usage::Option)? == b"{}";

        let visible = indexes.definitions.iter().map(|index| &**index).filter(|index| !index.hidden);
        let found = match KeyPattern::of_json(hint) {
            Ok(keys) => unambiguous(&visible.filter(|index| index.has_pattern(&keys)).collect::<Vec<_>>())?,
            Err(_) => named_index(visible, &hint.text()),
        };
        let Some(index) = found else {
            if indexes.has_documents {
                return Err(Error::bad_request("hint provided does not correspond to an existing index"));
            }
            return Ok(Hint::default());
        };

        if index.text().is_some() {
            return Err(Error::bad_request("a text index cannot be hinted: a query with $text uses it without a hint"));
        }
        if index.filter.as_ref().is_some_and(|partial| partial.test.compares_strings())
            && collation(fields)?.as_ref().unwrap_or(&indexes.collation) != index.collation()
        {
            return Err(unsupported("a hint on a partial index that compares strings under another collation"));
        }

        let order = (is_unsorted && index.special.is_none())
            .then(|| (Sort::new(index.keys.clone(), index.model), index.collation().clone()));
        Ok(Hint { name: Some(index.name.clone()), order, is_by_id: false, members: members(index) })
    }

    /// The order of the results, given the command's own sort.
    pub fn order_or(&self, sort: Sort) -> Sort {
        match self.order.clone() {
            Some((order, collation)) => order.under(collation),
            None if self.is_by_id => sort.ignoring_insertion(),
            None => sort,
        }
    }

    /// Makes an update or a delete use the index, and choose a single document in its order.
    pub fn steer(self, modification: &mut Modification) {
        let condition = &mut modification.condition;
        if let Some(members) = self.members.filter(|members| !condition.filter().implies(members)) {
            // Under a double negation, it neither seeds an upsert nor selects the element for the positional operator.
            let model = members.model();
            let collation = condition.collation.take();
            let members = Filter::new(Test::Not(Box::new(Test::Not(Box::new(members.test)))), model);
            *condition = condition.filter().clone().and(members).into();
            condition.collation = collation;
        }
        condition.hint = self.name;
        // A command has one collation, so the query's also applies to the order.
        if let Some((order, _)) = self.order.filter(|_| !modification.is_many) {
            modification.sort = order;
        } else if self.is_by_id {
            modification.sort = modification.sort.clone().ignoring_insertion();
        }
    }
}
