//! The frame of a read: access and names, then the barrier or the transaction, then the quarantine.

use std::ops::Deref;

use futures_util::FutureExt as _;

use super::documents::{Barrier, Documents, Extent};
use super::need::Need;
use super::transaction;
use crate::cluster::Cluster;
use crate::document::{CollectionName, DatabaseName, ValueModel};
use crate::error::{Error, Result};
use crate::service::context::{Context, Namespace, ReadLevel};
use crate::service::shared::Service;
use crate::state::State;
use crate::transaction::Session;

/// A read whose caller has the access that it needs.
#[derive(Clone, Copy)]
pub struct Reading<'a> {
    service: &'a Service,
    context: &'a Context,
}

/// The catalog, the users and the other replicated metadata, as recent as a request requires.
pub struct Catalog {
    state: State,
    /// The log index that it reflects.
    pub index: u64,
}

impl Deref for Catalog {
    type Target = State;

    fn deref(&self) -> &State {
        &self.state
    }
}

/// The documents of a change stream, which a quarantine can end at any time.
pub struct Feed {
    namespace: Option<Namespace>,
    is_local: bool,
}

impl Service {
    /// Begins a read.
    ///
    /// # Errors
    /// `forbidden`, or `invalid_name` for a collection whose name is invalid in the model of its database.
    pub(in crate::service) async fn read<'a>(&'a self, context: &'a Context, need: Need<'_>) -> Result<Reading<'a>> {
        need.check(&context.principal)?;
        if let Need::Read(db, Some(col)) | Need::Inspect(db, Some(col)) = need
            && col.check_in(ValueModel::Json).is_err()
        {
            col.check_in(self.model(context, db).boxed().await.unwrap_or(context.call.models.default_model()))?;
        }
        Ok(Reading { service: self, context })
    }

    /// Reads metadata, once this node is as recent as the context requires.
    pub async fn read_catalog(&self, context: &Context, need: Need<'_>) -> Result<Catalog> {
        self.read(context, need).await?;
        let index = Barrier::Requested.wait(self, context).await?;
        Ok(Catalog { state: self.cluster.state()?, index })
    }
}

impl Reading<'_> {
    /// Opens the committed documents.
    pub async fn documents(self, extent: Extent<'_>, barrier: Barrier<'_>) -> Result<Documents> {
        let index = barrier.wait(self.service, self.context).await?;
        self.open(extent, index)
    }

    /// Like [`Self::documents`], but enters the context's transaction, if it has one, in place of the barrier.
    pub async fn visible_documents(
        self,
        extent: Extent<'_>,
        barrier: Barrier<'_>,
    ) -> Result<(Documents, Option<Session>)> {
        if let Some(session) = transaction::enter(self.service, self.context).await? {
            return Ok((self.open(extent, 0)?, Some(session)));
        }
        let index = barrier.wait(self.service, self.context).await?;
        Ok((self.open(extent, index)?, None))
    }

    /// Opens the documents for a change stream on one collection, or on any.
    pub async fn feed(self, namespace: Option<(&DatabaseName, &CollectionName)>) -> Result<(Documents, Feed)> {
        let namespace = namespace.map(|(db, col)| (db.clone(), col.clone()));
        let feed = Feed { namespace, is_local: self.is_local() };
        Ok((self.documents(feed.extent(), Barrier::Requested).await?, feed))
    }

    /// Waits until this node has applied a revision that an earlier page has reported, which a local read has not done.
    pub async fn wait_for_revision(self, rev: u64) -> Result<()> {
        let consensus = self.service.cluster.consensus()?;
        let index = consensus.state().index_of(rev);
        if index <= consensus.unapplied().committed() && !consensus.wait_applied(index, self.context.call.left()).await
        {
            let message = format!("at: this node has not applied revision {rev} yet: try again, or use another node");
            return Err(Error::timeout(message));
        }
        Ok(())
    }

    fn open(self, extent: Extent<'_>, index: u64) -> Result<Documents> {
        Documents::open(&self.service.cluster, if self.is_local() { Extent::Exempt } else { extent }, index)
    }

    /// A local read promises no agreement with other nodes, and shows an operator the difference.
    fn is_local(self) -> bool {
        self.context.read_options.as_ref().is_ok_and(|options| options.level == ReadLevel::Local)
    }
}

impl Feed {
    /// Opens the documents for the next changes.
    pub fn documents(&self, cluster: &Cluster) -> Result<Documents> {
        Documents::open(cluster, self.extent(), 0)
    }

    fn extent(&self) -> Extent<'_> {
        match &self.namespace {
            _ if self.is_local => Extent::Exempt,
            Some((db, col)) => Extent::Collection(db, col.as_str()),
            None => Extent::Unknown,
        }
    }
}
