//! Proposes the commands of a job from a blocking thread, each exactly once, through changes of leader and overload.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::ErrorCode;
use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::cluster::{Call, Cluster};
use crate::error::Result;
use crate::raft::Committed;
use crate::service::frame::Writing;
use crate::state::{Command, Op, RequestKey};

/// The time limit of one step, including a change of leader.
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
/// The delay before a step is sent again to a busy cluster.
const BUSY_DELAY: Duration = Duration::from_millis(50);
/// The longest wait for space in the write buffer, and the interval at which the buffer is checked.
const MAX_THROTTLE: Duration = Duration::from_millis(500);
const THROTTLE_INTERVAL: Duration = Duration::from_millis(2);

/// The call of a job with the deadline of one step.
pub fn step_call(call: &Call) -> Call {
    Call { deadline: Instant::now() + STEP_TIMEOUT, ..call.clone() }
}

/// Numbers a job's commands in a session of its own, so that they can be sent again. One may be in flight at a time.
pub struct JobWriter {
    cluster: Arc<Cluster>,
    pub writing: Writing,
    session: String,
    sequence: u64,
    runtime: Handle,
}

impl JobWriter {
    pub fn new(cluster: &Arc<Cluster>, writing: Writing) -> Self {
        let session = cluster.environment().random.uuid().to_string();
        JobWriter { cluster: cluster.clone(), writing, session, sequence: 0, runtime: Handle::current() }
    }

    /// Blocks briefly if the write buffer is nearly full, because a full one stalls all writers.
    #[allow(clippy::disallowed_methods, reason = "bulk jobs are not simulated")]
    pub fn throttle(&self) -> Result<()> {
        let state = self.cluster.state()?;
        let deadline = Instant::now() + MAX_THROTTLE;
        while state.is_crowded() && Instant::now() < deadline {
            std::thread::sleep(THROTTLE_INTERVAL);
        }
        Ok(())
    }

    /// Blocks until the command is applied. `key` identifies it across retries of the client's request.
    #[allow(clippy::disallowed_methods, reason = "bulk jobs are not simulated")]
    pub fn write(&mut self, call: &Call, op: Op, key: Option<RequestKey>) -> Result<Committed> {
        let proposal = self.proposal(call, op, key);
        self.runtime.block_on(proposal)
    }

    /// Like [`Self::write`], for a caller that prepares its next step in the meantime.
    pub fn spawn(&mut self, call: &Call, op: Op) -> tokio::task::JoinHandle<Result<Committed>> {
        let proposal = self.proposal(call, op, None);
        self.runtime.spawn(proposal)
    }

    fn proposal(
        &mut self,
        call: &Call,
        op: Op,
        key: Option<RequestKey>,
    ) -> impl Future<Output = Result<Committed>> + use<> {
        self.sequence += 1;
        let key = key.unwrap_or_else(|| RequestKey::Session {
            principal: call.principal.clone(),
            session: self.session.clone(),
            sequence: self.sequence,
            acked: self.sequence - 1,
            hash: String::new(),
        });
        let command = Command { request: Some(key), op };
        let cluster = self.cluster.clone();
        let call = step_call(call);
        let writing = self.writing;

        async move {
            loop {
                match writing.send_step(&cluster, &call, &command).await {
                    Err(error) if error.code() == ErrorCode::Busy && call.left() > BUSY_DELAY => {
                        tokio::time::sleep(BUSY_DELAY).await;
                    }
                    result => return result,
                }
            }
        }
    }
}
