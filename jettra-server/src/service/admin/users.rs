//! Administration of users and their tokens.

use std::sync::Arc;

use jettra_client::wire::{Effect, Login, RetainedPassword};

use crate::auth::{Origin, PasswordChange, Roles, UserChange};
use crate::error::{Error, Result};
use crate::limits;
use crate::service::access::{ADMINISTER, MANAGE_USERS};
use crate::service::context::Context;
use crate::service::frame::Need;
use crate::service::shared::Service;

/// A user, without credentials.
pub struct UserSummary {
    pub name: String,
    pub roles: Arc<Roles>,
    pub retained_password: Option<RetainedPassword>,
}

/// Lists the users whom the caller may manage, with the log index that the list reflects.
pub async fn list(service: &Service, context: &Context) -> Result<(Vec<UserSummary>, u64)> {
    let state = service.read_catalog(context, Need::Cluster(MANAGE_USERS)).await?;
    let users = state.users();
    let visible = users.iter().filter(|(_, user)| context.principal.roles.may_manage(&user.roles));
    let summaries = visible.map(|(name, user)| UserSummary {
        name: name.clone(),
        roles: user.roles.clone(),
        retained_password: service.auth.describe_retained(user),
    });
    Ok((summaries.collect(), state.index))
}

/// Whether a name is taken.
pub async fn exists(service: &Service, context: &Context, name: &str) -> Result<bool> {
    Ok(service.read_catalog(context, Need::Cluster(MANAGE_USERS)).await?.user(name).is_some())
}

/// The caller's own account, which needs no permission.
pub fn own(service: &Service, context: &Context) -> UserSummary {
    let name = context.principal.name.clone();
    let user = service.cluster.state().ok().and_then(|state| state.user(&name));
    let retained_password = user.and_then(|user| service.auth.describe_retained(&user));
    UserSummary { name, roles: context.principal.current_roles(), retained_password }
}

pub async fn create(service: &Service, context: &Context, name: &str, user: UserChange) -> Result<Effect> {
    context.principal.require(MANAGE_USERS)?;
    if let Some(rev) = service.earlier_rev(context).await? {
        return Ok(Effect::new(0, 1, Some(rev)));
    }
    service.auth.create_user(&context.principal, (&context.call, context.key()?), name, user).await
}

pub async fn update(service: &Service, context: &Context, name: &str, change: UserChange) -> Result<Effect> {
    context.principal.require(MANAGE_USERS)?;
    if name == context.principal.name && change.password.is_some() && !service.auth.is_protected_mode() {
        return Err(Error::bad_request(
            "password: changing your own password requires the old one: POST /api/change-password with oldPassword and \
             newPassword",
        ));
    }
    if let Some(rev) = service.earlier_rev(context).await? {
        return Ok(Effect::new(1, 1, Some(rev)));
    }
    service.auth.change_user(&context.principal, (&context.call, context.key()?), name, change).await
}

pub async fn delete(service: &Service, context: &Context, name: &str) -> Result<Effect> {
    context.principal.require(MANAGE_USERS)?;
    if let Some(rev) = service.earlier_rev(context).await? {
        return Ok(Effect::new(1, 1, Some(rev)));
    }
    service.auth.delete_user(&context.principal, (&context.call, context.key()?), name).await
}

/// Sets a password, by default the caller's.
pub async fn change_password(
    service: &Service,
    context: &Context,
    change: PasswordChange<'_>,
    origin: &Origin,
) -> Result<Effect> {
    // In a retry, the old password is no longer valid.
    if context.key()?.is_some() {
        service.read_catalog(&context.for_copying(), Need::Login).await?;
        if let Some(rev) = service.earlier_rev(context).await? {
            return Ok(Effect::whole(rev));
        }
    }
    service.auth.change_password(&context.principal, (&context.call, context.key()?), change, origin).await
}

/// Lists the active logins, newest first, with the log index that the list reflects.
pub async fn logins(service: &Service, context: &Context, limit: Option<usize>) -> Result<(Vec<Login>, u64)> {
    let index = service.read_catalog(context, Need::Cluster(ADMINISTER)).await?.index;
    let limit = limit.unwrap_or(limits::LOGINS).min(limits::LOGINS);
    Ok((service.auth.logins(&context.principal, limit).await?, index))
}

/// Revokes one login on every node.
pub async fn revoke_login(service: &Service, context: &Context, id: &str) -> Result<Effect> {
    context.principal.require(ADMINISTER)?;
    if let Some(rev) = service.earlier_rev(context).await? {
        return Ok(Effect::whole(rev));
    }
    service.auth.end_login((&context.call, context.key()?), id).await
}

/// Revokes every login by replacing the key that signs tokens.
pub async fn revoke_all_logins(service: &Service, context: &Context) -> Result<Effect> {
    context.principal.require(ADMINISTER)?;
    service.auth.rotate_token_key((&context.call, context.key()?)).await
}
