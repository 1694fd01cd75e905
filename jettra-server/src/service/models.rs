//! Finds the value model in which a request is parsed.
//!
//! The model comes from this node's catalog, which may be outdated. Each lookup is therefore recorded in the request's call.
//! A read checks the record after its barrier, and `apply` checks it for a write. If it was wrong, the request starts again.

use std::time::Duration;

use futures_util::FutureExt as _;
use jettra_client::wire::ErrorCode;

use super::{Context, Service, relay};
use crate::cluster::Consistency;
use crate::document::extended::id;
use crate::document::{DatabaseName, ValueModel};
use crate::error::{Error, Result};

/// How often a request starts again. Each time needs another drop or creation of its database.
const MAX_RESTARTS: usize = 3;

impl Service {
    /// The value model of a database; `None` if it does not exist. The request must be parsed in that model.
    pub async fn model(&self, context: &Context, db: &DatabaseName) -> Option<ValueModel> {
        if self.needs_barrier(context, db) {
            self.refresh_catalog(context, context.call.left()).await;
        }
        self.local_model(context, db)
    }

    /// Like [`Self::model`], for a write to the documents that the client names by `ids`. It waits at most one election
    /// timeout, so that a node that is far behind still forwards writes.
    pub async fn model_for_write<'a>(
        &self,
        context: &Context,
        db: &DatabaseName,
        mut ids: impl Iterator<Item = &'a str>,
    ) -> Option<ValueModel> {
        if self.needs_barrier(context, db) {
            // A wrong guess would fail a transaction only at its commit, and would misread an id that is a key.
            let must_know = context.transaction.is_some() || ids.any(id::is_key);
            self.refresh_catalog(context, if must_know { context.call.left() } else { self.brief_wait(context) }).await;
        }
        self.local_model(context, db)
    }

    /// Like [`Self::model`], for a request whose body can be read only once.
    pub async fn model_for_upload(&self, context: &Context, db: &DatabaseName) -> Option<ValueModel> {
        context.call.models.make_final();
        self.refresh_catalog(context, self.brief_wait(context)).await;
        self.model(context, db).await
    }

    /// Like [`Self::model`], without waiting.
    pub fn local_model(&self, context: &Context, db: &DatabaseName) -> Option<ValueModel> {
        let found = self.lookup(context, db);
        context.call.models.assume(db, found);
        found
    }

    /// Whether this node must catch up before it looks up the model of `db`.
    pub fn needs_barrier(&self, context: &Context, db: &DatabaseName) -> bool {
        // An unknown database may just have been created through another node.
        self.lookup(context, db).is_none()
    }

    /// Runs a request, and starts it again if it failed without effect because it was parsed in an outdated model.
    pub async fn with_current_models<T, F: Future<Output = Result<T>>>(
        &self,
        context: &Context,
        run: impl Fn() -> F,
    ) -> Result<T> {
        let mut restarts = 0;
        loop {
            let error = match run().await {
                Ok(done) => return Ok(done),
                Err(error) => error,
            };
            if restarts == MAX_RESTARTS || !self.is_caused_by_outdated_model(context, &error).boxed().await? {
                return Err(error);
            }
            context.call.models.clear();
            restarts += 1;
        }
    }

    /// Whether the request should start again after `error`. If so, this node's catalog has caught up.
    pub(super) async fn is_caused_by_outdated_model(&self, context: &Context, error: &Error) -> Result<bool> {
        // On its own node, a transaction takes its models from its snapshot.
        let has_snapshot = context.transaction.is_some() && relay::owner(self, context).is_none();
        if has_snapshot || !context.call.models.is_revisable() {
            return Ok(false);
        }
        let is_outdated = || self.cluster.state().map(|state| context.call.models.check(&state).is_err());
        if ValueModel::is_mismatch(error) {
            if !is_outdated()? {
                self.cluster.ready_to_read(&context.call, Consistency::Linearizable, None).await?;
            }
            return Ok(true);
        }
        if !matches!(error.code(), ErrorCode::BadRequest | ErrorCode::InvalidName) {
            return Ok(false);
        }
        // The other model may accept the input, such as a numeric id or binary data.
        self.refresh_catalog(context, context.call.left() / 2).await;
        is_outdated()
    }

    /// Fails if the request was parsed in another model than this node's catalog has now.
    pub(super) fn check_models(&self, context: &Context) -> Result<()> {
        context.call.models.check(&self.cluster.state()?)
    }

    fn lookup(&self, context: &Context, db: &DatabaseName) -> Option<ValueModel> {
        let open =
            context.transaction.as_ref().and_then(|id| self.transactions.find(id, context.call.by.as_ref()).ok());
        open.and_then(|transaction| transaction.value_model(db)).or_else(|| self.cluster.state().ok()?.value_model(db))
    }

    pub(super) fn brief_wait(&self, context: &Context) -> Duration {
        self.config.election_min.min(context.call.left() / 2)
    }

    /// Tries to catch up for at most `limit`. The operation itself reports a failure of the cluster.
    async fn refresh_catalog(&self, context: &Context, limit: Duration) {
        let consistency = context.read_options.clone().unwrap_or_default().consistency();
        tokio::time::timeout(limit, self.cluster.ready_to_read(&context.call, consistency, None)).boxed().await.ok();
    }
}
