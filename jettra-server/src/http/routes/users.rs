//! Administration of users.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::auth::{
    ALL_DATABASES, OldPasswordOptions, Permission, RoleChange, RoleGrant, Roles, UserChange, parse_grant,
};
use crate::error::{Error, Result};
use crate::http::app::App;
use crate::http::body_fields::BodyKind;
use crate::http::request::Request;
use crate::http::request::required;
use crate::http::request_bodies::NewGrant;
use crate::http::response::Response;
use crate::http::route::{Access, Route, route};
use crate::service::access::{MANAGE_USERS, READ};
use crate::service::admin::users;

pub(super) const ROUTES: &[Route] = &[
    route!(GET "/api/users", Access::Role(MANAGE_USERS), Read, [], list),
    route!(POST "/api/users", Access::Role(MANAGE_USERS), Write, [], create, BodyKind::strict::<Body>()),
    route!(PUT "/api/users", Access::Role(MANAGE_USERS), Write, ["id"], change, BodyKind::strict::<Body>()),
    route!(DELETE "/api/users", Access::Role(MANAGE_USERS), Write, ["id"], delete),
    route!(GET "/api/whoami", Access::Role(READ), Plain, [], whoami),
];

async fn list(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (users, index) = users::list(&app.service, &request.context).await?;
    let users = users.iter().map(|user| {
        let roles = &user.roles;
        let mut entry =
            json!({ "_id": user.name, "username": user.name, "role": roles.role(), "allowed_dbs": roles.databases() });
        if !roles.is_uniform() {
            entry["roles"] = json!(roles.grants());
        }
        if let Some(retained) = &user.retained_password {
            entry["retained_password"] = json!(retained);
        }
        entry
    });
    Ok(Response::json(&users.collect::<Vec<_>>())?.index(index))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Body {
    #[serde(alias = "_id")]
    username: Option<String>,
    password: Option<String>,
    role: Option<String>,
    allowed_dbs: Option<Vec<String>>,
    roles: Option<Vec<NewGrant>>,
    grant: Option<Vec<NewGrant>>,
    revoke: Option<Vec<NewGrant>>,
    keep_connections: Option<bool>,
    retain_old_password: Option<bool>,
    retain_for_ms: Option<u64>,
    discard_old_password: Option<bool>,
    /// Ignored, because a client may send back a user from the listing.
    #[serde(rename = "retained_password")]
    _retained_password: Option<IgnoredAny>,
}

impl Body {
    fn change(self) -> Result<UserChange> {
        let roles = RoleChange {
            role: self.role,
            databases: self.allowed_dbs,
            roles: self.roles.as_deref().map(parse_grants).transpose()?,
            grant: parse_grants(&self.grant.unwrap_or_default())?,
            revoke: parse_grants(&self.revoke.unwrap_or_default())?,
        };
        let old_password = OldPasswordOptions {
            retain: self.retain_old_password,
            retain_for_ms: self.retain_for_ms,
            discard: self.discard_old_password,
        };
        Ok(UserChange {
            roles,
            password: self.password,
            keeps_connections: self.keep_connections == Some(true),
            old_password,
        })
    }
}

fn parse_grants(grants: &[NewGrant]) -> Result<Vec<RoleGrant>> {
    grants.iter().map(|grant| parse_grant(&grant.role, grant.db.as_deref())).collect()
}

async fn create(app: &Arc<App>, request: &Request) -> Result<Response> {
    let mut body: Body = request.json()?;
    let name = required(body.username.take(), "username")?;
    let effect = users::create(&app.service, &request.context, &name, body.change()?).await?;
    Ok(Response::status_only("User created")?.effect(&effect))
}

async fn change(app: &Arc<App>, request: &Request) -> Result<Response> {
    let (id, body): (_, Body) = (request.query.required("id")?, request.json()?);
    if body.username.as_deref().is_some_and(|name| name != id) {
        return Err(Error::bad_request("username: a user cannot be renamed: create another user"));
    }
    let effect = users::update(&app.service, &request.context, id, body.change()?).await?;
    Ok(Response::status_only("User updated")?.effect(&effect))
}

async fn delete(app: &Arc<App>, request: &Request) -> Result<Response> {
    let effect = users::delete(&app.service, &request.context, request.query.required("id")?).await?;
    Ok(Response::status_only("User deleted")?.effect(&effect))
}

async fn whoami(app: &Arc<App>, request: &Request) -> Result<Response> {
    let principal = &request.context.principal;
    let roles = &principal.current_roles();
    let databases = if roles.has_all_databases() { json!([ALL_DATABASES]) } else { json!(roles.databases()) };
    let mode = if app.service.auth.is_protected_mode() { "protected" } else { "password" };

    let mut body = json!({ "username": principal.name, "role": roles.role(), "allowed_dbs": databases, "mode": mode });
    if !roles.is_uniform() {
        body["roles"] = json!(roles.grants());
        body["permissions"] = json!(permissions_by_database(roles));
    }
    if let Some(retained) = users::own(&app.service, &request.context).retained_password {
        body["retained_password"] = json!(retained);
    }
    Response::json(&body)
}

fn permissions_by_database(roles: &Roles) -> BTreeMap<&str, BTreeSet<Permission>> {
    let mut all = BTreeMap::<&str, BTreeSet<Permission>>::new();
    for grant in roles.grants() {
        all.entry(&grant.db).or_default().extend(grant.role.permissions());
    }
    all
}
