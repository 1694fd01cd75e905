//! The helpers for users and roles.

use super::call::Call;
use super::helpers::{delegate, write_concern};
use super::options::Options;
use crate::dialect::action::{Action, Catalog};
use crate::dialect::command::Arguments;
use crate::document::value::Kind;
use crate::error::Result;

pub(super) fn create(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    let mut fields = user_fields(call)?;
    let Some(name) = fields.string("user")?.map(String::from) else {
        return Err(call.place.error("createUser takes an object with user, pwd and roles"));
    };
    fields.remove("user");

    write_concern(call)?;
    Ok(delegate(catalog.database, "createUser", name, &fields, &[]))
}

/// The methods that take the name of an existing user and change it.
pub(super) fn change(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    let (_, name) = call.text("a user name")?;
    let mut fields = Options::new(call.model);
    match &*call.method {
        "updateUser" => fields = user_fields(call)?,
        "changeUserPassword" => fields.set("pwd", call.value(&[Kind::String], "a password in quotes")?),
        "dropUser" => {}
        _ => fields.set("roles", call.value(&[Kind::Array], "a list of roles")?),
    }

    write_concern(call)?;
    let command = if call.method == "changeUserPassword" { "updateUser" } else { &call.method };
    Ok(delegate(catalog.database, command, name, &fields, &[]))
}

fn user_fields(call: &mut Call) -> Result<Options> {
    let mut fields = Options::of(&call.value(&[Kind::Object], "an object such as {roles: [\"read\"]}")?, call.model);
    if fields.string("passwordDigestor")?.as_deref() == Some("server") {
        fields.remove("passwordDigestor");
    }
    Ok(fields)
}

/// `getUser` and `getRole`.
pub(super) fn get(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    let (_, name) = call.text("a name")?;
    let options = call.members()?;
    Ok(match &*call.method {
        "getUser" => delegate(catalog.database, "usersInfo", name, &options, &["users", "0"]),
        _ => delegate(catalog.database, "rolesInfo", name, &options, &["roles", "0"]),
    })
}

/// `getUsers` and `getRoles`.
pub(super) fn list(call: &mut Call, catalog: Catalog<'_>) -> Result<Action> {
    let command = if call.method == "getUsers" { "usersInfo" } else { "rolesInfo" };
    Ok(delegate(catalog.database, command, 1, &call.members()?, &[]))
}
