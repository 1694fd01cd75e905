//! The methods that create, alter, rename and list collections.

use super::call::Call;
use super::options::Options;
use super::target::Target;
use crate::dialect::action::{Action, Catalog};
use crate::dialect::command::Parser;
use crate::dialect::operation::{CollectionChange, Statement};
use crate::document::CollectionName;
use crate::document::value::Kind;
use crate::error::Result;

fn name(call: &mut Call) -> Result<CollectionName> {
    let (place, name) = call.text("a name")?;
    CollectionName::parse(&name).map_err(|error| place.named_in(error))
}

fn change(collection: &CollectionName, change: CollectionChange) -> Action {
    Statement::ChangeCollection { collection: collection.clone(), change }.into()
}

pub(super) fn create(call: &mut Call, _: Catalog<'_>) -> Result<Action> {
    let collection = name(call)?;
    Ok(change(&collection, CollectionChange::Create(call.members()?.to_document(None))))
}

pub(super) fn create_view(call: &mut Call, _: Catalog<'_>) -> Result<Action> {
    let collection = name(call)?;
    let source = call.value(&[Kind::String], "the name of the source")?;
    let pipeline = call.value(&[Kind::Array], "a list of stages")?;

    let mut options = call.options(&["collation"])?;
    options.remove("maxTimeMS");
    options.set("viewOn", source);
    options.set("pipeline", pipeline);
    Ok(change(&collection, CollectionChange::Create(options.to_document(None))))
}

pub(super) fn list(call: &mut Call, _: Catalog<'_>) -> Result<Action> {
    let mut options = Options::new(call.model);
    options.set("filter", call.object()?);
    Ok(Statement::ListCollections(Parser::new(call.model, &options)?.filter(&options, "filter")?).into())
}

pub(super) fn rename(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let to = name(call)?;
    let drops_target =
        call.optional(&[Kind::True, Kind::False], "true or false")?.is_some_and(|(_, json)| json == b"true");
    Ok(change(&target.collection, CollectionChange::Rename { to, drops_target }))
}

pub(super) fn drop(_: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    Ok(Statement::DropCollection { collection: target.collection.clone() }.into())
}

/// `hideIndex` and `unhideIndex`.
pub(super) fn hide_index(call: &mut Call, target: &mut Target<'_>) -> Result<Action> {
    let choice = call.value(&[Kind::String, Kind::Object], "a name or the keys")?;
    let mut index = Options::new(call.model);
    index.set(if call.model.value(&choice.1).is_object() { "keyPattern" } else { "name" }, choice);
    index.set("hidden", call.implied(call.method == "hideIndex"));

    let changes = Options::new(call.model).to_document(Some(("index", &index.to_document(None))));
    Ok(change(&target.collection, CollectionChange::Alter(changes)))
}
