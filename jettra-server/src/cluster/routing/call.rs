//! The principal, permission and deadline of a request.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::assumed_models::AssumedModels;
use super::leases::LeaseId;
use crate::document::ValueModel;
use crate::state::{Audit, By, State};

/// The principal of what nodes do by themselves. No user has this name.
pub const NODE_PRINCIPAL: &str = "_node";

/// What a request may cost and how far it may go.
#[derive(Debug, Clone)]
pub struct Call {
    /// In whose name.
    pub principal: String,
    /// By which right; `None` for what nodes do by themselves.
    pub by: Option<By>,
    /// Until when.
    pub deadline: Instant,
    /// Whether another node may be asked.
    pub forward: bool,
    /// The request's id, for the log; empty for what nodes do by themselves.
    pub id: String,
    /// From where, where that is known.
    pub address: Option<IpAddr>,
    /// Whether it is a step of something larger, which is told of as a whole.
    pub is_step: bool,
    /// The audit entry that its command carries. In a step, it is that of the whole job, and is not carried.
    pub audit: Option<Arc<Audit>>,
    /// Identifies the transaction that its command commits, for change streams.
    pub transaction_tag: Option<Arc<str>>,
    /// The lease under which its command is proposed.
    pub lease: Option<LeaseId>,
    /// Whether the validators of collections do not apply to its writes.
    pub bypasses_validation: bool,
    /// Whether the caller sends fewer documents if its command fails with `too_large`.
    pub may_split: bool,
    /// The value models in which the request was parsed.
    pub models: AssumedModels,
}

impl Call {
    /// A call of the node itself.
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
            bypasses_validation: false,
            models: AssumedModels::with_default(ValueModel::Json),
        }
    }

    /// The principal and its permission.
    pub fn who(&self) -> Requester {
        Requester { principal: self.principal.clone(), by: self.by.clone() }
    }

    /// Whether what it asks for is told: not what nodes do by themselves, nor the steps of something larger.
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

    /// How long it may still take.
    pub fn left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
}

/// In whose name a cluster call is made, and by which right.
#[derive(Debug, Clone)]
pub struct Requester {
    pub principal: String,
    pub by: Option<By>,
}
