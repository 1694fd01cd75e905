//! The client, and the path of every call through it.

use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec::Codec;
use crate::connector::Connector;
use crate::error::{Error, Result};
use crate::inner::Inner;
use crate::lossless::find_loss;
use crate::request::Request;
use crate::settings::{Identity, Settings};
use crate::targets::Targets;
use crate::transaction_handle::TransactionHandle;
use crate::transport::Answer;
use crate::wire::Effect;

/// A client of a JettraDB node or cluster. Create one with [`builder`](JettraClient::builder), then call
/// [`database`](JettraClient::database) to work with documents.
///
/// The client is cheap to clone; clones share the connections, the write session and the list of nodes. Each call tries
/// the known nodes in turn, retries only when that is safe, and fails at its deadline (10 s by default).
///
/// The [first methods](#start-here) are enough for most programs. The others follow in groups:
/// [Explicit transactions](#explicit-transactions), [Batches and conditional writes](#batches-and-conditional-writes),
/// [Plans and large results](#plans-and-large-results), [Change streams](#change-streams),
/// [Databases and collections](#databases-and-collections), [History and undo](#history-and-undo),
/// [Backups and imports](#backups-and-imports), [Users and logins](#users-and-logins),
/// [Membership and leadership](#membership-and-leadership), [Autopilot](#autopilot), [Cluster health](#cluster-health),
/// [Operations and statistics](#operations-and-statistics), [Settings and upgrades](#settings-and-upgrades),
/// [State of this client](#state-of-this-client), [Methods of the Java driver](#methods-of-the-java-driver).
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> jettra_client::Result<()> {
/// # let node = jettra_client::testing::FakeNode::start().unwrap();
/// # let port = node.port();
/// use jettra_client::JettraClient;
///
/// let url = format!("http://localhost:{port}");
/// let client = JettraClient::builder().url(url).credentials("admin", "password").build()?;
/// for name in client.database("shop").collection_names().await? {
///     println!("{name}");
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct JettraClient {
    /// [`JettraClient::new`] cannot fail, so it stores its error here, and every call returns it.
    inner: std::result::Result<Arc<Inner>, Error>,
    /// The transaction to which this client's calls belong.
    transaction: Option<Arc<TransactionHandle>>,
    /// The effect of the latest write, if the client belongs to a call of [`JettraClient::with_effect`].
    effect: Option<Arc<Mutex<Option<Effect>>>>,
}

/// # State of this client
impl JettraClient {
    /// Creates a client that fails every call with `error`.
    pub(crate) fn unusable(error: Error) -> JettraClient {
        JettraClient { inner: Err(error), transaction: None, effect: None }
    }

    pub(crate) fn from_parts(
        connector: Connector,
        settings: Settings,
        targets: Targets,
        identity: Identity,
    ) -> Result<JettraClient> {
        let inner = Inner::new(connector, settings, targets, identity)?;
        Ok(JettraClient { inner: Ok(inner), transaction: None, effect: None })
    }

    /// The URLs of the known nodes: the configured ones, then the discovered ones, which are checked only
    /// when the client connects to them.
    pub fn urls(&self) -> Vec<String> {
        self.inner.as_ref().map(|inner| inner.targets().urls()).unwrap_or_default()
    }

    /// The `NodeID` of the node that serves reads, or `None` if it has not responded yet or is unreachable.
    pub fn node(&self) -> Option<String> {
        self.inner.as_ref().ok()?.targets().node()
    }

    /// The highest log index in any response to this client. A local read with this
    /// [`min_index`](crate::ReadOptions::min_index) sees everything that the client has read or written.
    pub fn last_index(&self) -> u64 {
        self.inner.as_ref().map(|inner| inner.index.load(Ordering::Relaxed)).unwrap_or_default()
    }

    /// Runs a write, and returns its result with its effect. `write` must use the client that it is given. If it writes
    /// several times, the effect is that of the last write. It is `None` for a read, and from a node of 0.7.0 or earlier.
    ///
    /// # Errors
    /// The error of `write`.
    ///
    /// ```no_run
    /// # async fn claim(client: jettra_client::JettraClient) -> jettra_client::Result<()> {
    /// let ((), effect) = client.with_effect(async |client| client.delete_document("work", "jobs", "j1").await).await?;
    /// if effect.is_some_and(|effect| effect.changed == 1) {
    ///     println!("this call has deleted the job");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub async fn with_effect<T, E>(
        &self,
        write: impl AsyncFnOnce(JettraClient) -> std::result::Result<T, E>,
    ) -> std::result::Result<(T, Option<Effect>), E> {
        let latest = Arc::new(Mutex::new(None));
        let value = write(JettraClient { effect: Some(Arc::clone(&latest)), ..self.clone() }).await?;
        let effect = latest.lock().unwrap_or_else(PoisonError::into_inner).take();
        Ok((value, effect))
    }

    pub(crate) fn inner(&self) -> Result<&Arc<Inner>> {
        self.inner.as_ref().map_err(Error::clone)
    }

    pub(crate) async fn call(&self, request: Request) -> Result<Answer> {
        let inner = self.inner()?;
        let mut response = match &self.transaction {
            None => inner.call(&request).await?,
            // Boxed, so that the future of every call does not contain the retry loop twice.
            Some(transaction) => Box::pin(transaction.call(request)).await?,
        };

        if let (Some(latest), Some(effect)) = (&self.effect, response.effect.take()) {
            *latest.lock().unwrap_or_else(PoisonError::into_inner) = Some(*effect);
        }
        Ok(response)
    }

    /// Returns a clone whose calls belong to `transaction`.
    pub(crate) fn within(&self, transaction: Arc<TransactionHandle>) -> JettraClient {
        JettraClient { inner: self.inner.clone(), transaction: Some(transaction), effect: self.effect.clone() }
    }

    /// Returns a clone whose calls belong to no transaction.
    pub(crate) fn outside(&self) -> JettraClient {
        JettraClient { inner: self.inner.clone(), transaction: None, effect: self.effect.clone() }
    }

    pub(crate) fn transaction_handle(&self) -> Option<&TransactionHandle> {
        self.transaction.as_deref()
    }

    /// Fails if this client rejects lossy values and `loss` describes one.
    pub(crate) fn check_loss(&self, loss: impl FnOnce() -> Option<String>) -> Result<()> {
        let is_rejected = self.inner.as_ref().is_ok_and(|inner| inner.settings.reject_lossy_values);
        if is_rejected && let Some(loss) = loss() {
            return Err(Error::invalid(format!("the document would not be read back as it is: {loss}")));
        }
        Ok(())
    }

    pub(crate) fn check_lossless<T: Serialize + ?Sized>(&self, document: &T, codec: Codec) -> Result<()> {
        self.check_loss(|| find_loss(document, codec))
    }

    pub(crate) async fn call_json<T: DeserializeOwned>(&self, request: Request) -> Result<T> {
        let name = request.name();
        let written = request.safety.is_write();
        let answer = self.call(request).await?;
        decode(&name, written, &answer.body)
    }

    /// Like [`call_json`](Self::call_json), for a response with documents of the application's type.
    pub(crate) async fn call_typed<T: DeserializeOwned>(&self, request: Request) -> Result<T> {
        let name = request.name();
        let written = request.safety.is_write();
        let answer = self.call(request).await?;
        Codec::Json.decode_result(&name, written, &answer.body)
    }
}

pub(crate) fn decode<T: DeserializeOwned>(call: &str, written: bool, body: &[u8]) -> Result<T> {
    Codec::Json.decode_response(call, written, body)
}

impl fmt::Debug for JettraClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JettraClient").field("urls", &self.urls()).finish_non_exhaustive()
    }
}
