//! Access to the data directory from async code.

use std::io;
use std::path::{Path, PathBuf};

use crate::sys::environment::Environment;

/// This node's data directory, and the machine that holds it.
#[derive(Clone)]
pub struct DataDir {
    pub path: PathBuf,
    pub environment: Environment,
}

impl DataDir {
    /// Runs blocking `work` that only reads the directory. A panic becomes an error.
    pub async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path, &Environment) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let DataDir { path, environment } = self.clone();
        self.environment.blocking.spawn(move || work(&path, &environment)).await.map_err(io::Error::other)?
    }

    /// Runs blocking `work` that changes the directory. The work completes even if the caller is canceled.
    pub async fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path, &Environment) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let DataDir { path, environment } = self.clone();
        self.environment.blocking.spawn_write(move || work(&path, &environment)).await.map_err(io::Error::other)?
    }
}
