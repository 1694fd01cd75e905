//! Authentication: passwords, tokens and users. `service::access` authorizes the resulting [`Principal`].
//!
//! An HTTP request gets its principal from [`Auth::principal`], and a logged-in MongoDB connection from
//! [`Auth::scram_principal`]. Until an administrator has a password, the cluster is in *protected mode* and serves only
//! direct local connections of the node's OS user or root.
//!
//! # Invariants
//!
//! - Users, password hashes and revocations are replicated. Caches and rate limits are local.
//! - This node's users may be outdated. A command therefore carries the user's revision, and `apply` checks it again.
//! - A request outlasts a change of its user only if its [`Authorization`] can be renewed.
//! - A token is valid for one revision of its user, which advances with every change that removes a permission. A retained
//!   password has a revision of its own, so its logins end with it.
//! - A member whose state is not open never assumes protected mode.
//! - An unknown user costs the same work and gets the same error as a wrong password.
//!
//! Passwords use Argon2id (RFC 9106, crate `argon2`), and MongoDB logins SCRAM-SHA-256 (RFC 5802, RFC 7677).
//!
//! # Layout
//!
//! - `origin`: the local user behind a connection; `page`: defenses against cross-site requests and DNS rebinding
//! - `credentials`: the `Authorization` header; `password_change`: setting a password
//! - `password`: hashing, and the cache of its results; [`scram`], `scram_login`: MongoDB logins
//! - `attempts`, `rate_limit`: limits on wrong passwords and on logins
//! - `retained`: a user's second password during a rotation; `configured`: `AdminPassword`
//! - `principal`: the caller and their permissions
//! - `users`, `role_change`: creating and changing users; `token`, `logins`: tokens and their records

mod attempts;
mod configured;
mod credentials;
mod logins;
mod origin;
mod owner_lookups;
mod page;
mod password;
mod password_change;
mod principal;
mod rate_limit;
mod retained;
mod role_change;
pub mod scram;
mod scram_login;
mod token;
mod users;

pub use origin::{FarEnd, Origin};
pub use page::{check_host, check_one_host, check_page, host_of};
pub use password_change::PasswordChange;
pub use principal::{Principal, roles_with};
pub use retained::OldPasswordOptions;
pub use role_change::{RoleChange, parse_grant};
pub use scram_login::{ScramExchange, ScramLogin};
pub use users::UserChange;

pub use crate::state::{ALL_DATABASES, BuiltInRole, Permission, RoleGrant, Roles, UserRole as Role};

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;

use self::credentials::{Credentials, parse_credentials};
use self::password::Verifier;
use self::rate_limit::UserRateLimit;
use self::scram_login::VerifierChecks;
use self::token::Renewals;
use self::users::KeyedCall;
use crate::cluster::{Actor, Call, Cluster, Consistency, Protocol};
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::state::{Authorization, Command, NewUser, Op, State, User};
use crate::sys::opaque::Opaque;
use crate::sys::task;
use jettra_client::wire::{Effect, ErrorCode, LoginAnswer};

/// The administrator's name.
pub const ADMIN: &str = "admin";

/// A caller whom a password has authenticated.
struct PasswordLogin {
    principal: Principal,
    /// The stored hash that the password has matched.
    password_hash: String,
}

/// Whether a request failed because its user or token changed after authentication.
pub fn is_user_changed(error: &Error) -> bool {
    error.has_cause(Cause::UserChanged)
}

/// How current this node's users must be to authenticate a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    /// The local copy is enough. Diagnostics must work without a leader.
    ThisNode,
    /// The node catches up with the leader if its copy may be outdated.
    Cluster,
}

/// Authenticates the clients of one node.
pub struct Auth {
    cluster: Opaque<Arc<Cluster>>,
    /// `AdminPassword`. Until it is stored, local connections are not trusted without it.
    configured: Option<String>,
    verifier: Verifier,
    renewals: Renewals,
    /// The uses of retained passwords that are being recorded.
    retained_uses: Renewals,
    verifier_checks: VerifierChecks,
    /// Limits each user's logins, because every login is stored until it expires.
    logins: UserRateLimit,
    /// Limits how often a user revokes all tokens, because every revocation is audited.
    ends: UserRateLimit,
    /// Changes of users retry one at a time, since concurrent retries would conflict again.
    retry_queue: tokio::sync::Semaphore,
}

/// The time limit for catching up with the leader to learn of newer credentials.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// The time limit for a request that waits until `AdminPassword` is stored.
const SETUP_TIMEOUT: Duration = Duration::from_secs(5);

impl Auth {
    /// Creates an authenticator for the cluster's users. `configured` is the value of `AdminPassword`.
    pub fn new(cluster: Arc<Cluster>, configured: Option<String>) -> Arc<Self> {
        let verifier = Verifier::new(cluster.wrong_passwords.clone(), cluster.environment());
        let logins = UserRateLimit::new(
            "too many logins for this user: reuse the token, which is valid for 15 min and is renewed while in use",
            1_000.0,
            10.0,
        );
        let ends = UserRateLimit::new("this user has revoked all tokens too often: try again later", 20.0, 0.2);
        Arc::new(Auth {
            cluster: Opaque::new(cluster),
            configured,
            verifier,
            renewals: Renewals::default(),
            retained_uses: Renewals::default(),
            verifier_checks: VerifierChecks::default(),
            logins,
            ends,
            retry_queue: tokio::sync::Semaphore::new(1),
        })
    }

    fn state(&self) -> Option<State> {
        self.cluster.running().map(|c| c.state())
    }

    /// Whether the node is in protected mode, in which no administrator has a password yet.
    pub fn is_protected_mode(&self) -> bool {
        self.state().is_none_or(|state| !state.has_admin())
    }

    /// Fails with `unavailable` on a member whose state is not open: it only appears to be in protected mode.
    fn check_mode_is_known(&self) -> Result<()> {
        if self.state().is_none() && self.cluster.local.identity.get().membership.is_some() {
            self.cluster.state()?;
        }
        Ok(())
    }

    /// Whether `AdminPassword` is configured but not stored in the cluster yet.
    pub fn is_being_set(&self) -> bool {
        self.configured.is_some() && self.is_protected_mode()
    }

    /// Waits until `AdminPassword` is stored, for at most `SETUP_TIMEOUT`.
    async fn wait_until_set(&self) -> Result<()> {
        let deadline = tokio::time::Instant::now() + SETUP_TIMEOUT;
        while self.is_being_set() {
            if tokio::time::Instant::now() >= deadline {
                let is_empty = self.cluster.running().is_some_and(|consensus| consensus.applied_index() == 0);
                return Err(Error::unavailable(if is_empty {
                    "this node has joined but has not received the cluster's data yet: use another node, or try again"
                } else {
                    "the administrator's password is being set: try again in a moment"
                }));
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    /// In protected mode, rejects a request to a public route whose `Host` is not this node's, which may be DNS rebinding.
    ///
    /// # Errors
    /// `forbidden`; `unavailable` while the node is starting.
    pub async fn check_public(&self, origin: &Origin) -> Result<()> {
        let Some(misnamed) = origin.misnamed().filter(|_| self.configured.is_none()) else { return Ok(()) };
        self.check_mode_is_known()?;
        self.cluster.routing.reads.catch_up_if_led().await;
        if self.is_protected_mode() { Err(misnamed.clone()) } else { Ok(()) }
    }

    /// Authenticates a request by its `Authorization` header.
    ///
    /// # Errors
    /// `unauthorized`; `forbidden` in protected mode; `busy` after too many wrong passwords; `no_leader` if only the leader
    /// can tell whether a password is set; `unavailable` while a member's state is not open.
    pub async fn principal(
        self: &Arc<Self>,
        authorization: Option<&str>,
        origin: &Origin,
        basis: Basis,
    ) -> Result<Principal> {
        if self.is_protected_mode() {
            self.check_mode_is_known()?;
            let is_member = self.cluster.local.identity.is_member();
            match &self.configured {
                Some(_) if is_member && basis == Basis::Cluster => self.wait_until_set().await?,
                // Without a cluster or a leader, the configured password is checked directly.
                Some(password) => {
                    self.cluster.routing.reads.catch_up_if_led().await;
                    if self.is_protected_mode() {
                        return self.verifier.verify_configured(authorization, password, origin.address);
                    }
                }
                // This node may have been down when a password was set.
                None if is_member && basis == Basis::ThisNode => self.cluster.routing.reads.catch_up_if_led().await,
                None if is_member => {
                    let caught_up = self.cluster.routing.reads.catch_up_once(Duration::from_secs(5)).await;
                    caught_up.map_err(|e| match e.code() {
                        ErrorCode::NoLeader | ErrorCode::Timeout => Error::no_leader(format!(
                            "this node has not been able to check since it started whether a password is set: {}",
                            e.message()
                        )),
                        _ => e,
                    })?;
                }
                None => {}
            }
        }
        if self.is_protected_mode() {
            origin.check_owner().await?;
            let credentials = authorization.and_then(|header| parse_credentials(Some(header)).ok());
            return self.in_protected_mode(credentials, origin, basis).await;
        }
        self.authenticate(&parse_credentials(authorization)?, origin, basis).await
    }

    /// The error to report for a request that was `refused` because [its user changed](is_user_changed). It is retryable if
    /// `authenticate` succeeds once this node has caught up, which may take `limit`.
    pub async fn error_for_changed_user(
        &self,
        refused: &Error,
        limit: Duration,
        authenticate: impl Future<Output = Result<Principal>>,
    ) -> Error {
        if self.cluster.ready_to_read(&Call::internal(limit), Consistency::Linearizable, None).await.is_err() {
            return Error::unauthorized(refused.message());
        }
        authenticate
            .await
            .err()
            .unwrap_or_else(|| Error::unavailable("the user was changed during the request: try again"))
    }

    /// The caller of a public route, if they would be authorized. A request without credentials never waits for the
    /// cluster, so that probes respond in time.
    pub async fn recognize(self: &Arc<Self>, authorization: Option<&str>, origin: &Origin) -> Option<Principal> {
        if authorization.is_some() {
            return self.principal(authorization, origin, Basis::ThisNode).await.ok();
        }
        let is_open = self.configured.is_none() && self.is_protected_mode();
        (is_open && origin.check_owner().await.is_ok()).then(Principal::admin)
    }

    /// The principal of the node's OS user in protected mode: the user whose valid credentials were sent, or else the
    /// administrator.
    async fn in_protected_mode(
        self: &Arc<Self>,
        credentials: Option<Credentials<'_>>,
        origin: &Origin,
        basis: Basis,
    ) -> Result<Principal> {
        let (Some(credentials), Some(state)) = (credentials, self.state()) else { return Ok(Principal::admin()) };
        let name = match &credentials {
            Credentials::Password { name, .. } => Some(name.clone()),
            Credentials::Token(text) => token::check(&state, text, self.cluster.time_ms()).ok().map(|valid| valid.user),
        };
        let Some(name) = name.filter(|name| name != ADMIN) else { return Ok(Principal::admin()) };
        let users = state.users();
        if !users.contains_key(&name) && basis == Basis::Cluster {
            // The user may have just been created through another node.
            self.users_changed_after_catch_up(&users).await;
        }
        if self.state().is_some_and(|state| state.user(&name).is_some()) {
            match self.authenticate(&credentials, origin, basis).await {
                Err(e) if e.code() == ErrorCode::Unauthorized => {}
                authenticated => return authenticated,
            }
        }
        // Catching up may have ended protected mode.
        if self.is_protected_mode() {
            Ok(Principal::admin())
        } else {
            self.authenticate(&credentials, origin, basis).await
        }
    }

    async fn authenticate(
        self: &Arc<Self>,
        credentials: &Credentials<'_>,
        origin: &Origin,
        basis: Basis,
    ) -> Result<Principal> {
        match credentials {
            Credentials::Token(text) => self.by_token(text, basis).await,
            Credentials::Password { name, password } => {
                let login = self.by_password(name, password, origin, basis).await?;
                self.ensure_verifier(&login, password).await;
                Ok(login.principal)
            }
        }
    }

    /// Catches up with the leader, and returns whether that has succeeded in time.
    async fn catch_up(&self) -> bool {
        self.cluster.ready_to_read(&Call::internal(CATCH_UP_TIMEOUT), Consistency::Linearizable, None).await.is_ok()
    }

    /// Catches up with the leader, and returns whether the users now differ from `known`.
    fn users_changed_after_catch_up<'a>(&'a self, known: &'a Arc<BTreeMap<String, User>>) -> BoxFuture<'a, bool> {
        Box::pin(async move {
            self.catch_up().await && self.state().is_some_and(|state| !Arc::ptr_eq(&state.users(), known))
        })
    }

    /// Authenticates by password, and audits a failure.
    fn by_password<'a>(
        &'a self,
        name: &'a str,
        password: &'a str,
        origin: &'a Origin,
        basis: Basis,
    ) -> BoxFuture<'a, Result<PasswordLogin>> {
        Box::pin(async move {
            self.check_password(name, password, origin, basis).await.inspect_err(|error| {
                let actor = Actor { user: name, address: Some(origin.address), protocol: Protocol::Http };
                self.cluster.record_access(actor.failed_login(error));
            })
        })
    }

    async fn check_password(&self, name: &str, password: &str, origin: &Origin, basis: Basis) -> Result<PasswordLogin> {
        let starting = || Error::unavailable("this node is starting: try again in a moment");
        let mut users = self.state().ok_or_else(starting)?.users();
        let mut login = self.match_password(name, password, users.get(name), origin).await?;

        // The password may have just been changed through another node. The guess is counted in either case.
        if login.is_none() && basis == Basis::Cluster && self.users_changed_after_catch_up(&users).await {
            users = self.state().ok_or_else(starting)?.users();
            login = self.match_password(name, password, users.get(name), origin).await?;
        }
        login.ok_or_else(|| self.verifier.reject(name, origin.address))
    }

    /// Compares `password` with the valid passwords of `user`.
    async fn match_password(
        &self,
        name: &str,
        password: &str,
        user: Option<&User>,
        origin: &Origin,
    ) -> Result<Option<PasswordLogin>> {
        let retained = user.and_then(|user| self.valid_retained(user));
        let mut hashes = Vec::new();
        hashes.extend(user.map(|user| user.password_hash.as_str()));
        hashes.extend(retained.map(|old| old.password_hash.as_str()));

        let matched = self.verifier.verify(name, password, &hashes, origin.address).await?;
        let Some((user, password_hash)) = user.zip(matched) else { return Ok(None) };

        let principal = self.password_id_of(user, password_hash).and_then(|id| self.principal_of(name, user, id));
        Ok(principal.map(|principal| PasswordLogin { principal, password_hash: password_hash.to_owned() }))
    }

    /// The caller who has logged in with the password that has `password_id`; `None` if that login has ended.
    fn principal_of(&self, name: &str, user: &User, password_id: &str) -> Option<Principal> {
        let retained = user.retained.as_ref().filter(|old| old.logins.password_id == password_id);
        if retained.is_some_and(|old| !self.use_retained(name, old)) {
            return None;
        }
        Principal::of(name, user, password_id)
    }

    async fn by_token(self: &Arc<Self>, text: &str, basis: Basis) -> Result<Principal> {
        let state = self.state().ok_or_else(|| Error::unavailable("this node is starting: try again in a moment"))?;
        let now = self.cluster.time_ms();
        let valid = token::check(&state, text, now)?;
        let mut users = state.users();
        // The token may be newer than this node's copy of its user.
        let is_behind = users.get(&valid.user).is_none_or(|user| user.changed < valid.user_rev);
        if is_behind && basis == Basis::Cluster && self.users_changed_after_catch_up(&users).await {
            users = self.state().map_or(users, |state| state.users());
        }
        let user = users.get(&valid.user).filter(|user| {
            // If both passwords have this revision, the token may belong to either.
            let retained = user.retained.as_ref().filter(|old| old.logins.rev == valid.user_rev);
            let retained = retained.filter(|_| user.rev != valid.user_rev);
            user.accepts_rev(valid.user_rev) && retained.is_none_or(|old| self.use_retained(&valid.user, old))
        });
        let user = user.ok_or_else(|| Error::unauthorized("the token has expired or was revoked: log in again"))?;
        let renewal = valid.renewal(now).map(|expires_ms| Op::TokenRenew {
            id: valid.id.clone(),
            user: valid.user.clone(),
            expires_ms,
        });
        let record = valid.record(now);
        // A login that could not be recorded is recorded at its next use.
        let limit = Duration::from_secs(10);
        let renewal = renewal.map(|op| (op, Call::internal(limit)));
        if let Some((op, call)) = renewal.or_else(|| record.map(|op| (op, logins::of_user(&valid.user, limit))))
            && self.renewals.begin(&valid.id, now)
        {
            let cluster = self.cluster.clone();
            task::spawn(async move {
                if let Err(e) = cluster.write(&call, &Command::new(op)).await {
                    tracing::info!(error = %e, "failed to renew or record a login; retrying at its next use");
                }
            });
        }
        Ok(Principal {
            name: valid.user,
            roles: user.roles.clone(),
            rev: valid.user_rev,
            token: Some(valid.id),
            authorization: Authorization::default(),
        })
    }

    /// `POST /api/login`.
    ///
    /// # Errors
    /// `unauthorized` for wrong credentials; `busy` if there are too many logins.
    pub async fn login(self: &Arc<Self>, name: &str, password: &str, origin: &Origin) -> Result<LoginAnswer> {
        self.check_mode_is_known()?;
        self.wait_until_set().await?;
        self.cluster.routing.reads.wait_for_identity(SETUP_TIMEOUT).await;
        let (principal, password_hash) = if self.is_protected_mode() {
            origin.check_owner().await?;
            let credentials = Credentials::Password { name: name.to_owned(), password: password.to_owned() };
            (self.in_protected_mode(Some(credentials), origin, Basis::Cluster).await?, None)
        } else {
            let login = self.by_password(name, password, origin, Basis::Cluster).await?;
            (login.principal, Some(login.password_hash))
        };
        let state = self.cluster.state()?;
        let user = state.user(&principal.name);
        let rev = match &user {
            // In protected mode the password was not necessarily checked.
            Some(user) if principal.rev == 0 => user.rev,
            Some(user) => principal.authorization.login_rev(user).unwrap_or(principal.rev),
            None => 0,
        };
        let now = self.cluster.time_ms();
        let (token, record) = token::issue(&state, &principal.name, rev, now, &self.cluster.environment().random)?;
        if user.is_some() {
            self.logins.note(&principal.name)?;
            self.record_login(&principal.name, record).await?;
        }
        if let Some(password_hash) = password_hash {
            self.store_verifier(name, password, password_hash).await;
        }

        let actor = Actor { user: &principal.name, address: Some(origin.address), protocol: Protocol::Http };
        self.cluster.record_access(actor.login());
        Ok(LoginAnswer {
            token: format!("Bearer {token}"),
            role: principal.roles.role().as_str().to_owned(),
            expires: now + limits::TOKEN_MS,
        })
    }

    /// `POST /api/logout`: revokes the caller's token on every node.
    ///
    /// # Errors
    /// `bad_request` if the caller sent no token, and the errors of a write.
    pub async fn logout(&self, caller: &Principal, call: KeyedCall<'_>) -> Result<Effect> {
        let Some(id) = caller.token.clone() else {
            return Err(Error::bad_request(
                "logout requires a token: send the token to revoke in the Authorization header",
            ));
        };
        let until_ms = token::remembered_until(&self.cluster.state()?, self.cluster.time_ms());
        let op = Op::TokenEnd { id, user: caller.name.clone(), until_ms };
        self.commit(call, op).await.map(Effect::whole)
    }

    /// Revokes all tokens of the caller by storing the unchanged user at a new revision.
    ///
    /// # Errors
    /// `conflict` in protected mode, and the errors of a write.
    pub async fn logout_everywhere(&self, caller: &Principal, call: KeyedCall<'_>) -> Result<Effect> {
        let state = self.cluster.state()?;
        let Some(user) = state.user(&caller.name) else {
            return Err(Error::conflict("there are no tokens to revoke until a password is set"));
        };
        self.ends.note(&caller.name)?;
        // A grant leaves the revision that `apply` checks unchanged, and must not be undone.
        let expected = Some(user.changed);
        let user = NewUser::new(caller.name.clone(), user.roles, user.password_hash);
        let op = Op::SetUser { user, only_if_no_admin: false, expected };
        self.commit(call, op).await.map(Effect::whole)
    }
}

fn protected_mode() -> Error {
    Error::forbidden(
        "this cluster has no administrator password yet, so it accepts only direct local connections from the user \
         that runs this node: set a password on that machine with curl -X POST \
         http://localhost:<port>/api/change-password -d '{\"newPassword\":\"…\"}', or with AdminPassword in \
         config.json, or with JETTRA_ADMIN_PASSWORD",
    )
}
