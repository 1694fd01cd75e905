//! Changes whose documents have BSON types.

use bson::Bson;
use futures_util::stream::{BoxStream, try_unfold};
use serde::de::DeserializeOwned;

use super::{Changes, Watch};
use crate::codec::Codec;
use crate::error::Result;
use crate::extended;
use crate::wire::{ChangeOp, CollectionPath, Position};

/// A [`Change`](crate::Change) with a typed id and typed documents.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct BsonChange<T> {
    /// The position after which a later watch can resume.
    pub position: Position,
    /// The kind of change.
    pub op: ChangeOp,
    /// The `_id`; absent if the collection was dropped or renamed.
    pub id: Option<Bson>,
    /// The saved document, if that version is still retained.
    pub document: Option<T>,
    /// The previous version, if the collection records pre-images.
    pub before: Option<T>,
    /// The new name of a renamed collection.
    pub renamed_to: Option<CollectionPath>,
    /// See [`Change::undecided`](crate::Change::undecided).
    pub undecided: Option<String>,
}

/// A [`Watch`] of a [`BsonCollection`](crate::BsonCollection). Any watch of a `bson` database converts to it.
#[derive(Debug)]
pub struct BsonWatch<T>(Changes<T>);

impl<T> From<Watch> for BsonWatch<T> {
    fn from(watch: Watch) -> Self {
        BsonWatch(Changes::new(watch, Codec::Bson))
    }
}

impl<T: DeserializeOwned> BsonWatch<T> {
    /// Waits for the next change. This method is cancel safe.
    ///
    /// # Errors
    /// See [`Watch::next`]. [`Error::InvalidInput`](crate::Error::InvalidInput) if a document does not match `T`; the
    /// next call continues after that change.
    pub async fn next(&mut self) -> Result<BsonChange<T>> {
        let change = self.0.next().await?;
        Ok(BsonChange {
            position: change.position,
            op: change.op,
            id: change.id.as_deref().map(extended::parse_id).transpose()?,
            document: change.document,
            before: change.before,
            renamed_to: change.renamed_to,
            undecided: change.undecided,
        })
    }

    /// The position up to which all changes have been returned.
    pub fn position(&self) -> Position {
        self.0.position()
    }

    /// Returns the changes as a `futures::Stream`, which ends after its first error.
    pub fn into_stream(self) -> BoxStream<'static, Result<BsonChange<T>>>
    where
        T: Send + 'static,
    {
        Box::pin(try_unfold(self, |mut watch| async move { Ok(Some((watch.next().await?, watch))) }))
    }
}
