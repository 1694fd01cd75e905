//! Opens a store with the engine that created it.

use std::path::Path;

use super::fjall::{self, FjallEngine};
use super::sled::{self, SledConfig, SledEngine};
use super::{Engine, EngineKind, Remains, Result, StorageError, Store, format};

/// How stores are opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// The engine of new stores. An existing store keeps its engine.
    pub engine: EngineKind,
    /// The size limit of the read cache, in bytes.
    pub cache_bytes: usize,
    /// The size of the write buffer, in bytes.
    pub buffer_bytes: usize,
    /// Memory for the quantized vectors that the state derives from this store, in bytes.
    pub vector_cache_bytes: usize,
}

impl Default for Options {
    fn default() -> Self {
        Options { engine: EngineKind::Fjall, cache_bytes: 24 << 20, buffer_bytes: 64 << 20, vector_cache_bytes: 0 }
    }
}

impl Store {
    /// Opens the store in `path`, or creates an empty one. Blocks.
    ///
    /// # Errors
    /// Fails on an I/O error, on corruption, and if the store has another version's format.
    pub fn open(path: &Path, options: &Options) -> Result<Store> {
        let kind = format::check(path, options.engine)?;
        if kind != options.engine {
            tracing::info!(
                path = %path.display(),
                "the store was created with {kind} and keeps that engine; StorageEngine ({}) applies only to new \
                 data directories",
                options.engine
            );
        }
        let engine: Box<dyn Engine> = match kind {
            EngineKind::Fjall => Box::new(FjallEngine::open(path, options.cache_bytes, options.buffer_bytes)?),
            EngineKind::Sled => {
                Box::new(SledEngine::open(&SledConfig { cache_bytes: options.cache_bytes, ..SledConfig::new(path) })?)
            }
        };

        let mut store = Store::new(engine, options.buffer_bytes);
        store.vector_cache_bytes = options.vector_cache_bytes;
        Ok(store)
    }
}

impl Remains {
    /// Copies the store at `path` to the new directory `scratch`. Blocks.
    ///
    /// # Errors
    /// I/O errors; the engine's list of its files is unreadable.
    pub fn read(path: &Path, scratch: &Path) -> Result<Remains> {
        let mut remains = Remains::new(Store::open(scratch, &Options::default())?);
        match format::detect_engine(path) {
            Some(EngineKind::Fjall) => fjall::salvage::read(path, &mut remains)?,
            Some(EngineKind::Sled) => sled::salvage::read(path, &mut remains)?,
            None => return Err(StorageError::damage(path, "there is no store")),
        }
        Ok(remains)
    }
}
