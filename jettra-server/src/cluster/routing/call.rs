//! The principal, permission and deadline of a request.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::assumed_models::AssumedModels;
use super::leases::LeaseId;
use crate::document::ValueModel;
use crate::state::{Audit, AuthContext, State};

/// The principal of a node's internal operations. No user can have this name.
pub const NODE_PRINCIPAL: &str = "_node";

/// The context of a request: its caller, deadline and routing options.
#[derive(Debug, Clone)]
pub struct Call {
    /// The user on whose behalf the request runs.
    pub principal: String,
    /// The caller's authorization; `None` for internal operations.
    pub by: Option<AuthContext>,
    /// The time at which the request times out.
    pub deadline: Instant,
    /// Whether the request may be forwarded to the leader.
    pub forward: bool,
    /// The request id for log lines; empty for internal operations.
    pub id: String,
    /// The client's address, if known.
    pub address: Option<IpAddr>,
    /// Whether this is one step of a job that is audited as a whole.
    pub is_step: bool,
    /// The audit entry that its command carries. In a step, it is that of the whole job, and is not carried.
    pub audit: Option<Arc<Audit>>,
    /// Identifies the transaction that its command commits, for change streams.
    pub transaction_tag: Option<Arc<str>>,
    /// The lease under which its command is proposed.
    pub lease: Option<LeaseId>,
    /// The only term in which this node may append its command, which was computed from a read that is not confirmed yet.
    pub term: Option<u64>,
    /// Whether the validators of collections do not apply to its writes.
    pub bypasses_validation: bool,
    /// Whether the caller sends fewer documents if its command fails with `too_large`.
    pub may_split: bool,
    /// The value models in which the request was parsed.
    pub models: AssumedModels,
}

impl Call {
    /// The context of an internal operation that may take up to `limit`.
    pub fn internal(limit: Duration) -> Self {
        let deadline = Instant::now() + limit;
        Call {
            principal: NODE_PRINCIPAL.to_owned(),
            by: None,
            deadline,
            forward: true,
            id: String::new(),
            address: None,
            is_step: false,
            may_split: false,
            audit: None,
            transaction_tag: None,
            lease: None,
            term: None,
            bypasses_validation: false,
            models: AssumedModels::with_default(ValueModel::Json),
        }
    }

    /// The principal and its permission.
    pub fn requester(&self) -> Requester {
        Requester { principal: self.principal.clone(), by: self.by.clone() }
    }

    /// Whether the request is audited. Internal operations and the steps of a job are not.
    pub fn is_audited(&self) -> bool {
        self.principal != NODE_PRINCIPAL && !self.is_step
    }

    /// The call of the step that completes a job, and carries the job's audit entry if it has one.
    pub fn last_step(&self) -> Call {
        Call { is_step: self.is_step && self.audit.is_none(), ..self.clone() }
    }

    /// This call with [renewed](State::renew) credentials, if it needs and gets them.
    pub(super) fn renewed(&self, state: &State) -> Option<Box<Call>> {
        let by = state.renew(self.by.as_ref()?)?;
        Some(Box::new(Call { by: Some(by), ..self.clone() }))
    }

    /// The time remaining until the deadline.
    pub fn left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
}

/// The principal of a cluster call, and its authorization.
#[derive(Debug, Clone)]
pub struct Requester {
    pub principal: String,
    pub by: Option<AuthContext>,
}
