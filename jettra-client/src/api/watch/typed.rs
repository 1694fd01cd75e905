//! Changes whose documents have the type of their collection.

use std::marker::PhantomData;

use futures_util::stream::{BoxStream, try_unfold};
use serde::de::DeserializeOwned;

use super::Watch;
use crate::api::Collection;
use crate::codec::Codec;
use crate::document::Document;
use crate::error::Result;
use crate::options::WatchOptions;
use crate::wire::{ChangeOp, CollectionPath, Position};

/// A [`Change`](crate::Change) with typed documents.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct TypedChange<T> {
    /// The position after which a later watch can resume.
    pub position: Position,
    /// The kind of change.
    pub op: ChangeOp,
    /// The document's id; absent if the collection was dropped or renamed.
    pub id: Option<String>,
    /// The saved document, if that version is still retained.
    pub document: Option<T>,
    /// The previous version, if the collection records pre-images.
    pub before: Option<T>,
    /// The new name of a renamed collection.
    pub renamed_to: Option<CollectionPath>,
    /// See [`Change::undecided`](crate::Change::undecided).
    pub undecided: Option<String>,
}

/// A [`Watch`] that returns typed changes, from [`Collection::changes`].
#[derive(Debug)]
pub struct Changes<T> {
    watch: Watch,
    codec: Codec,
    documents: PhantomData<fn() -> T>,
}

impl<T> Collection<T> {
    /// Watches this collection's changes, by default from now on. A collection in `options` is ignored.
    ///
    /// # Errors
    /// Code `compacted` if the changes after the given position are no longer retained; `busy` if the node has too many
    /// watchers.
    pub async fn changes(&self, options: &WatchOptions) -> Result<Changes<T>> {
        let options = options.clone().collection(self.name());
        let watch = self.client.watch_with(self.database_name(), &options).await?;
        Ok(Changes::new(watch, self.codec))
    }
}

impl<T> Changes<T> {
    pub(super) fn new(watch: Watch, codec: Codec) -> Self {
        Changes { watch, codec, documents: PhantomData }
    }

    /// The position up to which all changes have been returned.
    pub fn position(&self) -> Position {
        self.watch.position()
    }
}

impl<T: DeserializeOwned> Changes<T> {
    /// Waits for the next change. This method is cancel safe.
    ///
    /// # Errors
    /// See [`Watch::next`]. [`Error::InvalidInput`](crate::Error::InvalidInput) if a document does not match `T`; the
    /// next call continues after that change.
    pub async fn next(&mut self) -> Result<TypedChange<T>> {
        let change = self.watch.next().await?;
        let decode = |document: Option<&Document>| document.map(|document| document.decode(self.codec)).transpose();

        Ok(TypedChange {
            position: change.position,
            op: change.op,
            document: decode(change.document.as_ref())?,
            before: decode(change.before())?,
            id: change.id,
            renamed_to: change.renamed_to,
            undecided: change.undecided,
        })
    }

    /// Returns the changes as a `futures::Stream`, which ends after its first error.
    pub fn into_stream(self) -> BoxStream<'static, Result<TypedChange<T>>>
    where
        T: Send + 'static,
    {
        Box::pin(try_unfold(self, |mut changes| async move { Ok(Some((changes.next().await?, changes))) }))
    }
}
