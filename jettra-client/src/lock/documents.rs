//! The two documents of a lock, and the conditional batches that change them.
//!
//! Renewals change only the second document, so they do not conflict with transactions that check the first.

use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};

use super::waiters::Waiter;
use crate::api::{BatchOperation, Collection, Database, batch_request};
use crate::client::JettraClient;
use crate::error::Result;
use crate::lock_state::{COLLECTION, LOCK_PREFIX, LockCheck, Observation};
use crate::pool::Lane;
use crate::request::Request;
use crate::retry::Safety;
use crate::values::Date;
use crate::wire::{BatchWritten, ErrorCode};

const RENEWAL_PREFIX: &str = "renewal:";

/// The holder of a lock, from [`Lock::holder`](crate::Lock::holder).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LockHolder {
    /// The holder's [name](crate::Lock::holder_name).
    pub name: String,
    /// The holder's [fencing token](crate::LockGuard::token).
    pub token: u64,
    /// The time of the acquisition by the holder's clock.
    pub since: SystemTime,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct LockRecord {
    holder: String,
    period_ms: u64,
    since: Date,
}

#[derive(Serialize, Deserialize)]
struct RenewalRecord {
    count: u64,
    at: Date,
}

/// A lock that has not been released, from [`Database::locks`](crate::Database::locks).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LockStatus {
    /// The name of the lock.
    pub name: String,
    /// Its last holder, which may have failed since.
    pub holder: LockHolder,
    /// The holder's [period](crate::Lock::period).
    pub period: Duration,
    /// The time of the last renewal by the holder's clock.
    pub renewed: Option<SystemTime>,
}

/// The locks of a database, by name.
pub(super) async fn list(client: &JettraClient, database: &str) -> Result<Vec<LockStatus>> {
    #[derive(Deserialize)]
    struct Key {
        #[serde(rename = "_id")]
        id: String,
    }

    let is_lock = serde_json::json!({"_id": {"$regex": format!("^{LOCK_PREFIX}")}});
    let keys = client.collection::<Key>(database, COLLECTION).find(is_lock).fields("_id").all().await?;

    // Only a read by id returns the revision, which is the token.
    let mut locks = Vec::new();
    for name in keys.iter().filter_map(|key| key.id.strip_prefix(LOCK_PREFIX)) {
        locks.extend(LockDocuments::new(client, database, name.to_owned()).status().await?);
    }
    Ok(locks)
}

#[derive(Debug, Clone)]
pub(super) struct LockDocuments {
    client: JettraClient,
    locks: Collection<LockRecord>,
    renewals: Collection<RenewalRecord>,
    name: String,
}

impl LockDocuments {
    pub(super) fn new(client: &JettraClient, database: &str, name: String) -> Self {
        let locks = client.collection(database, COLLECTION);
        let renewals = client.collection(database, COLLECTION);
        LockDocuments { client: client.clone(), locks, renewals, name }
    }

    pub(super) fn client(&self) -> &JettraClient {
        &self.client
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn database(&self) -> Database {
        self.client.database(self.locks.database_name())
    }

    pub(super) fn waiter(&self) -> Result<Waiter> {
        Waiter::join(&self.client, self.locks.database_name(), &self.name)
    }

    pub(super) async fn holder(&self) -> Result<Option<LockHolder>> {
        let Some((record, token)) = self.locks.get_with_rev(&self.lock_id()).await? else { return Ok(None) };
        Ok(Some(LockHolder { name: record.holder, token, since: record.since.0 }))
    }

    async fn status(&self) -> Result<Option<LockStatus>> {
        let Some((record, token)) = self.locks.get_with_rev(&self.lock_id()).await? else { return Ok(None) };
        let renewal = self.renewals.get(&self.renewal_id()).await?;

        Ok(Some(LockStatus {
            name: self.name.clone(),
            holder: LockHolder { name: record.holder, token, since: record.since.0 },
            period: Duration::from_millis(record.period_ms),
            renewed: renewal.map(|renewal| renewal.at.0),
        }))
    }

    /// Returns `None` if the lock is free. The two reads need not be atomic, because a takeover checks both revisions.
    pub(super) async fn observe(&self) -> Result<Option<Observation>> {
        let Some((record, token)) = self.locks.get_with_rev(&self.lock_id()).await? else { return Ok(None) };
        let renewal = self.renewals.get_with_rev(&self.renewal_id()).await?;

        let renewal = renewal.map(|(renewal, rev)| (rev, renewal.at));
        Ok(Some(Observation { token, renewal, period: Duration::from_millis(record.period_ms) }))
    }

    /// Takes a lock that is free, or unchanged since it was `abandoned`. Returns the token, or `None` if it is neither.
    pub(super) async fn claim(
        &self,
        holder: &str,
        period: Duration,
        abandoned: Option<Observation>,
    ) -> Result<Option<u64>> {
        let period_ms = u64::try_from(period.as_millis()).unwrap_or(u64::MAX);
        let record = LockRecord { holder: holder.to_owned(), period_ms, since: Date::now() };
        let lock = BatchOperation::replace(&self.locks, &self.lock_id(), &record);
        let renewal = self.write_renewal(0);

        let operations = match abandoned {
            None => [lock.if_absent(), renewal],
            Some(Observation { token, renewal: Some((rev, _)), .. }) => [lock.if_rev(token), renewal.if_rev(rev)],
            Some(Observation { token, renewal: None, .. }) => [lock.if_rev(token), renewal.if_absent()],
        };
        self.send(batch_request(operations.into())?.operation("acquireLock")).await
    }

    /// Returns whether the lock is still held with `token`.
    pub(super) async fn renew(&self, token: u64, count: u64, timeout: Duration) -> Result<bool> {
        let request = batch_request(vec![self.check(token), self.write_renewal(count)])?;

        // A repeated renewal is harmless. Without a number, it does not queue behind the application's writes.
        let request = Request { safety: Safety::Idempotent, deadline: Some(timeout), ..request };
        Ok(self.send(request.lane(Lane::Renewal).operation("renewLock")).await?.is_some())
    }

    /// Frees the lock if it is still held with `token`.
    pub(super) async fn release(&self, token: u64) -> Result<()> {
        self.release_with(token, None).await.map(drop)
    }

    /// Like [`release`](Self::release), with a further operation in its batch. Returns whether the batch was applied.
    pub(super) async fn release_with(&self, token: u64, further: Option<BatchOperation>) -> Result<bool> {
        let lock = BatchOperation::delete(&self.locks, &self.lock_id()).if_rev(token);
        let renewal = BatchOperation::delete(&self.renewals, &self.renewal_id());
        let operations = [lock, renewal].into_iter().chain(further).collect();

        let request = Request { safety: Safety::Idempotent, ..batch_request(operations)? };
        Ok(self.send(request.lane(Lane::Completion).operation("releaseLock")).await?.is_some())
    }

    pub(super) fn check(&self, token: u64) -> BatchOperation {
        let lock = LockCheck { database: self.locks.database_name().to_owned(), name: self.name.clone() };
        BatchOperation::check_rev(&self.locks, &self.lock_id(), token).guarding(lock)
    }

    /// Returns the revision of the batch, or `None` if one of its conditions failed.
    async fn send(&self, mut request: Request) -> Result<Option<u64>> {
        request.database = Some(self.locks.database_name().to_owned());
        match self.client.call_json::<BatchWritten>(request).await {
            Ok(written) => Ok(Some(written.rev)),
            Err(error) if error.code() == Some(ErrorCode::Conflict) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn write_renewal(&self, count: u64) -> BatchOperation {
        BatchOperation::replace(&self.renewals, &self.renewal_id(), &RenewalRecord { count, at: Date::now() })
    }

    fn lock_id(&self) -> String {
        format!("{LOCK_PREFIX}{}", self.name)
    }

    fn renewal_id(&self) -> String {
        format!("{RENEWAL_PREFIX}{}", self.name)
    }
}
