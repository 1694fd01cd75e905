//! Which engine a directory was made with, and its store.

use std::fmt;
use std::path::Path;
use std::str::FromStr;

use serde::Serialize;

use super::fjall::FjallEngine;
use super::sled::{SledConfig, SledEngine};
use super::{Engine, Result, Store, format};

/// An engine that keeps documents on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EngineKind {
    /// The tree of fjall.
    Fjall,
    /// sled 1.0 alpha.
    Sled,
}

impl fmt::Display for EngineKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            EngineKind::Fjall => "fjall",
            EngineKind::Sled => "sled",
        })
    }
}

impl FromStr for EngineKind {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        match name {
            "fjall" => Ok(EngineKind::Fjall),
            "sled" => Ok(EngineKind::Sled),
            _ => Err(()),
        }
    }
}

/// How stores are opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// What new ones are made with; an existing one keeps its own.
    pub engine: EngineKind,
    /// Memory for what was read, in bytes.
    pub cache_bytes: usize,
    /// Memory for what was written and is not on disk yet, in bytes.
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
    /// Opens the store in `path`, or makes an empty one. Blocks.
    ///
    /// # Errors
    /// I/O errors and damage; a store that another version wrote.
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
