//! The client of one bucket, which follows the keys in `AWS_*_FILE` as they are replaced.
//!
//! The files are read before each request. They do not change together, and a store may take a while to learn a new
//! key. The former keys therefore remain as a fallback until a request has succeeded with the new ones.

use std::sync::Arc;

use object_store::Certificate;
use object_store::aws::AmazonS3;
use parking_lot::Mutex;

use super::environment::Environment;
use super::trust;
use crate::sys::task;

/// The library's client for one set of keys.
pub type Store = Arc<AmazonS3>;

/// The client of one bucket.
pub struct Client {
    bucket: String,
    /// The private CAs.
    roots: Vec<Certificate>,
    warnings: Vec<String>,
    has_key_files: bool,
    state: Mutex<State>,
}

struct State {
    /// The variables of `newest`.
    environment: Environment,
    newest: Store,
    /// The last store with which a request has succeeded.
    accepted: Option<Store>,
    /// Why the files could not be used when they were last read.
    file_error: Option<String>,
    /// Whether the log says that `newest` was rejected.
    is_rejection_logged: bool,
}

impl Client {
    /// Blocks.
    pub(super) fn new(bucket: &str) -> Result<Client, String> {
        let environment = Environment::load()?;
        let mut warnings = environment.warnings();

        // The bundle may be meant for another program, and the system's CAs may suffice.
        let connect = |roots: Vec<Certificate>| Ok::<_, String>((super::connect(&environment, bucket, &roots)?, roots));
        let (store, roots) = trust::roots().and_then(connect).or_else(|problem| {
            warnings.push(format!("{} is ignored: {problem}", trust::VARIABLE));
            connect(Vec::new())
        })?;

        let newest = Arc::new(store);
        let state = State { environment, newest, accepted: None, file_error: None, is_rejection_logged: false };
        let has_key_files = Environment::has_key_files();
        Ok(Client { bucket: bucket.to_owned(), roots, warnings, has_key_files, state: Mutex::new(state) })
    }

    /// A sentence for each variable that is set but has no effect.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The store with the keys that the files contain now, or with their last usable keys.
    pub async fn current(self: &Arc<Self>) -> Store {
        if self.has_key_files {
            let client = self.clone();
            task::spawn_blocking(move || client.refresh()).await.ok();
        }
        self.state.lock().newest.clone()
    }

    /// A store with other keys than `rejected`, if there is one.
    pub async fn alternative(self: &Arc<Self>, rejected: &Store) -> Option<Store> {
        let newest = self.current().await;
        let accepted = self.state.lock().accepted.clone();
        [Some(newest), accepted].into_iter().flatten().find(|store| !Arc::ptr_eq(store, rejected))
    }

    /// Notes that a request has succeeded with `store`, after one with `rejected` may have failed.
    pub fn accept(&self, store: &Store, rejected: Option<&Store>) {
        let mut state = self.state.lock();
        if Arc::ptr_eq(store, &state.newest) || state.accepted.is_none() {
            state.accepted = Some(store.clone());
        } else if rejected.is_some_and(|rejected| Arc::ptr_eq(rejected, &state.newest)) && !state.is_rejection_logged {
            state.is_rejection_logged = true;
            tracing::warn!(bucket = self.bucket, "the store rejects the new S3 keys; using the former ones meanwhile");
        }
    }

    /// Whether a rejection of the keys may end without a restart: they are in files, and some have worked.
    pub fn awaits_new_keys(&self) -> bool {
        self.has_key_files && self.state.lock().accepted.is_some()
    }

    /// Why the keys in the files are not in use, if they are not.
    pub fn file_error(&self) -> Option<String> {
        self.state.lock().file_error.clone()
    }

    /// Blocks.
    fn refresh(&self) {
        let error = self.reload().err();

        let mut state = self.state.lock();
        if let Some(error) = error.as_deref().filter(|_| state.file_error != error) {
            tracing::warn!(error, "failed to read the S3 keys again; using the former ones meanwhile");
        }
        state.file_error = error;
    }

    fn reload(&self) -> Result<(), String> {
        let former = self.state.lock().environment.clone();
        let environment = former.with_current_keys()?;
        if environment == former {
            return Ok(());
        }
        let store = super::connect(&environment, &self.bucket, &self.roots)?;

        // A concurrent request may have been faster.
        let mut state = self.state.lock();
        if state.environment == former {
            tracing::info!(bucket = self.bucket, "the S3 keys have changed");
            state.environment = environment;
            state.newest = Arc::new(store);
            state.is_rejection_logged = false;
        }
        Ok(())
    }
}
