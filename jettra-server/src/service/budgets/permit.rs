//! A charge against the node's memory together with its user's quota.

use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::Instant;

use super::quotas::{Quota, QuotaPermit};
use crate::error::Result;
use crate::service::Service;
use crate::sys::memory::{Charge, Class};

/// Responses up to this size need no permit: the number of connections limits them.
pub const SMALL_RESPONSE_BYTES: usize = 16 << 10;

/// Released on drop.
#[derive(Debug)]
pub struct Permit {
    charge: Charge,
    _quota: QuotaPermit,
    /// The time that its request has waited for it.
    pub waited: Duration,
}

impl From<Charge> for Permit {
    fn from(charge: Charge) -> Self {
        Permit { charge, _quota: None, waited: Duration::ZERO }
    }
}

impl Permit {
    /// The memory that it covers.
    pub fn bytes(&self) -> usize {
        self.charge.bytes()
    }

    /// See [`Charge::reduce_to`].
    pub fn reduce_to(&mut self, bytes: usize) {
        self.charge.reduce_to(bytes);
    }
}

/// The accounts from which a request pays.
#[derive(Clone, Copy)]
pub struct Payer<'a> {
    pub service: &'a Service,
    pub class: Class,
    /// A quota in KiB, and the user or network that it applies to.
    pub quota: Option<(&'a Quota, &'a str)>,
}

impl Payer<'_> {
    /// Charges `bytes` if they are free now.
    pub fn try_reserve(&self, bytes: usize) -> Option<Permit> {
        let quota = self.quota.map(|(quota, name)| quota.try_acquire_for(name, bytes.div_ceil(1024)));
        let quota = quota.transpose().ok()?;
        let charge = self.service.memory().try_acquire(self.class, bytes)?;
        Some(Permit { charge, _quota: quota, waited: Duration::ZERO })
    }

    /// Waits to charge `bytes`.
    ///
    /// # Errors
    /// `busy` after `timeout`.
    pub async fn reserve(&self, bytes: usize, timeout: Duration) -> Result<Permit> {
        match self.try_reserve(bytes) {
            Some(permit) => Ok(permit),
            None => self.wait(bytes, timeout).boxed().await,
        }
    }

    async fn wait(&self, bytes: usize, timeout: Duration) -> Result<Permit> {
        let started = Instant::now();
        let memory = self.service.memory();

        let mut own = None;
        if let Some((quota, name)) = self.quota {
            // The user's own stalled connections may hold the quota.
            let _demand = memory.note_demand();
            own = Some(quota.acquire_for(name, bytes.div_ceil(1024), timeout).await?);
        }
        let charge = memory.acquire(self.class, bytes, timeout.saturating_sub(started.elapsed())).await?;
        Ok(Permit { charge, _quota: own, waited: started.elapsed() })
    }
}
