//! Logical sessions: the idempotency keys of retryable writes, and the transactions that sessions run on this node.
//!
//! Drivers send all statements of a transaction to one node, and behind a load balancer on one connection.
//! Only a commit or an abort may reach another one, with the
//! `recoveryToken` that names the transaction. In a replica set there is no such token, and the commit has the session's key.

use std::collections::HashMap;
use std::sync::Arc;

use bson::RawDocument;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::failure::{Cause, fail};
use super::fields::Fields;
use super::transaction_tag;
use crate::auth::Principal;
use crate::error::{Error, Result};
use crate::service::contention::Hints;
use crate::service::sessions::{SessionId, SessionSet};
use crate::service::{Context, Service, transactions};
use crate::state::{AuthContext, RequestKey};
use crate::transaction;

/// The sessions whose last transaction a node remembers.
const MAX_SESSIONS: usize = 50_000;

/// The session fields of a command that has a transaction number.
pub struct Session {
    id: SessionId,
    /// The `id` in the `lsid`, if it has the length of a UUID.
    uuid: Option<[u8; 16]>,
    number: u64,
    /// Whether the number is that of a transaction. Otherwise it is that of a retryable write.
    pub is_transaction: bool,
    starts_transaction: bool,
}

/// A short name for an `lsid` document.
pub fn session_id(lsid: &RawDocument) -> SessionId {
    SessionId::of(lsid.as_bytes())
}

impl Session {
    pub fn parse(fields: &Fields<'_>) -> Result<Option<Session>> {
        let (autocommit, starts_transaction) = (fields.flag("autocommit")?, fields.is_set("startTransaction")?);
        match (fields.document("lsid")?, fields.count("txnNumber")?, autocommit, starts_transaction) {
            (_, None, None, false) => Ok(None),
            (Some(lsid), Some(number), Some(false), _) | (Some(lsid), Some(number), None, false) => Ok(Some(Session {
                id: session_id(lsid),
                uuid: lsid.get_binary("id").ok().and_then(|id| id.bytes.try_into().ok()),
                number: number as u64,
                is_transaction: autocommit.is_some(),
                starts_transaction,
            })),
            _ => Err(fail(
                Cause::INVALID_OPTIONS,
                "txnNumber requires lsid, and a transaction requires both and autocommit: false",
            )),
        }
    }

    /// The key of a retryable write. A new number tells that the client has the results of all earlier ones.
    pub fn key(&self, principal: &Principal) -> RequestKey {
        RequestKey::Session {
            principal: principal.name.clone(),
            session: self.id.to_string(),
            sequence: self.number + 1,
            acked: self.number,
            // As in MongoDB, the number alone identifies the write.
            hash: String::new(),
        }
    }
}

/// The last transaction of each session, by user and session.
#[derive(Default)]
pub struct Transactions(Mutex<HashMap<(String, SessionId), Started>>);

#[derive(Clone)]
pub struct Started {
    pub session: Option<[u8; 16]>,
    pub number: u64,
    id: String,
    pub at: Instant,
    by: Option<AuthContext>,
    /// The connection of all its statements, or `None` once they have used several.
    connection: Option<i64>,
}

fn no_such_transaction(session: &Session) -> Error {
    fail(Cause::NO_SUCH_TRANSACTION, format!("transaction {} is not open on this node: run it again", session.number))
}

impl Transactions {
    fn last(&self, context: &Context, session: &SessionId) -> Option<Started> {
        self.0.lock().get(&(context.principal.name.clone(), *session)).cloned()
    }

    /// The service's id of the session's transaction, if it began on this node.
    pub fn find(&self, context: &Context, session: &Session) -> Option<String> {
        self.last(context, &session.id).filter(|last| last.number == session.number).map(|last| last.id)
    }

    /// Rejects a new transaction or a retryable write unless its number is above that of the session's last transaction.
    pub fn check_number(&self, context: &Context, session: &Session) -> Result<()> {
        let Some(last) = self.last(context, &session.id).filter(|last| last.number >= session.number) else {
            return Ok(());
        };
        Err(fail(Cause::TRANSACTION_TOO_OLD, format!("this session has already begun transaction {}", last.number)))
    }

    /// The id of the transaction that a statement belongs to. Begins it if the statement is the first.
    /// With `has_session_key`, its commit is identified by the session instead of a recovery token.
    pub async fn enter(
        &self,
        service: &Arc<Service>,
        context: &Context,
        connection: i64,
        session: &Session,
        has_session_key: bool,
        statement_hints: impl FnOnce() -> Option<Hints>,
    ) -> Result<String> {
        if !session.starts_transaction {
            let mut all = self.0.lock();
            let last = all.get_mut(&(context.principal.name.clone(), session.id));
            let last = last.filter(|last| last.number == session.number).ok_or_else(|| no_such_transaction(session))?;
            last.connection.take_if(|first| *first != connection);
            return Ok(last.id.clone());
        }
        self.check_number(context, session)?;
        if let Some(last) = self.last(context, &session.id) {
            transactions::abandon(service, context, &last.id).await;
        }
        let commit_key = has_session_key.then(|| session.key(&context.principal));
        let options = transaction::Options {
            checks_statements: true,
            commit_key,
            tag: session.uuid.map(|uuid| transaction_tag::encode(uuid, session.number, &context.principal)),
        };

        // A driver retries a transaction under the next number of the same session.
        let name = |number| format!("{}/{number}", session.id);
        let hints = Hints {
            previous: session.number.checked_sub(1).map(name),
            name: Some(name(session.number)),
            ..statement_hints().unwrap_or_default()
        };
        let id = transactions::begin(service, context, options, hints).await?.id;

        let mut all = self.0.lock();
        if all.len() >= MAX_SESSIONS {
            // A forgotten transaction can still be committed by its recovery token.
            let mut ages: Vec<Instant> = all.values().map(|started| started.at).collect();
            let (_, median, _) = ages.select_nth_unstable(MAX_SESSIONS / 2);
            all.retain(|_, started| started.at > *median);
        }
        all.insert(
            (context.principal.name.clone(), session.id),
            Started {
                session: session.uuid,
                number: session.number,
                id: id.clone(),
                at: Instant::now(),
                by: context.call.by.clone(),
                connection: Some(connection),
            },
        );
        Ok(id)
    }

    /// The open transactions that run no statement, each with its user.
    pub fn idle(&self, service: &Service) -> Vec<(String, Started)> {
        let all = self.0.lock();
        let idle = all.iter().filter(|(_, started)| transactions::is_idle(service, &started.id));
        idle.map(|((user, _), started)| (user.clone(), started.clone())).collect()
    }

    /// Forgets a session, and rolls back its open transaction.
    pub async fn end(&self, service: &Service, context: &Context, session: SessionId) {
        let last = self.0.lock().remove(&(context.principal.name.clone(), session));
        if let Some(last) = last {
            transactions::abandon(service, context, &last.id).await;
        }
    }

    /// Rolls back the open transactions of sessions that remain in use, so that their commits report the abort.
    pub async fn abort(&self, service: &Service, sessions: &SessionSet) {
        self.abort_if(service, |user, session, _| sessions.contains(user, Some(session))).await;
    }

    /// Rolls back the open transactions whose statements have all arrived on one connection.
    pub async fn abort_pinned(&self, service: &Service, connection: i64) {
        self.abort_if(service, |_, _, started| started.connection == Some(connection)).await;
    }

    async fn abort_if(&self, service: &Service, is_selected: impl Fn(&str, SessionId, &Started) -> bool) {
        let selected: Vec<Started> = {
            let all = self.0.lock();
            let selected = all.iter().filter(|((user, session), started)| is_selected(user, *session, started));
            selected.map(|(_, started)| started.clone()).collect()
        };

        for started in selected {
            transactions::abandon_as(service, started.by.as_ref(), &started.id).await;
        }
    }

    /// Forgets the transactions whose outcome the service no longer remembers.
    pub fn expire(&self) {
        self.0
            .lock()
            .retain(|_, started| started.at.elapsed() < transaction::MAX_LIFETIME + transaction::ENDED_RETENTION);
    }
}
