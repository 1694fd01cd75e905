//! A large response on its way to the client.
//!
//! It holds its memory until the last byte is sent. If that takes long while others need the memory, the rest waits on
//! disk, so a stalled reader delays no other request.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use tokio::sync::Mutex;

use super::permit::Permit;
use crate::error::{Error, Result};
use crate::query::memory::{RunRecords, SpillFile};
use crate::service::Service;
use crate::service::shared::internal;
use crate::sys::environment::Blocking;
use crate::sys::memory::{Class, Memory};
use crate::sys::task;

/// Chunks are copies, because a slice in a connection's buffer would keep the whole response in memory.
const CHUNK_BYTES: usize = 64 << 10;
/// A response that has had its memory for this long counts as slow.
const SLOW: Duration = Duration::from_millis(250);
/// The same for a response that has exceeded the limits.
const SLOW_IF_FORCED: Duration = Duration::from_millis(20);

enum Rest {
    InMemory {
        bytes: Bytes,
        _permit: Permit,
    },
    OnDisk(RunRecords),
    /// Neither memory nor disk had room for it.
    Lost,
}

impl Service {
    /// The chunks of a response. Without a `permit` it is charged whatever the limits are, because its request has run.
    /// After an error, the connection must be closed.
    pub fn send(&self, bytes: Bytes, permit: Option<Permit>) -> BoxStream<'static, Result<Bytes>> {
        let memory = self.memory();
        let permit = permit.or_else(|| memory.try_acquire(Class::Response, bytes.len()).map(Permit::from));
        let is_forced = permit.is_none();
        let permit = permit.unwrap_or_else(|| memory.force(Class::Response, bytes.len()).into());

        let length = bytes.len();
        let rest = Arc::new(Mutex::new(Rest::InMemory { bytes, _permit: permit }));
        let blocking = self.environment().blocking.clone();
        let keeper =
            Keeper { memory: memory.clone(), spill: self.spill.clone(), blocking: blocking.clone(), is_forced };
        task::spawn(keeper.park_if_slow(Arc::downgrade(&rest)));

        let next = |(rest, blocking, left): (Arc<Mutex<Rest>>, Blocking, usize)| async move {
            if left == 0 {
                return Ok(None);
            }
            let chunk = next_chunk(&mut *rest.lock().await, &blocking).await?;
            let left = left - chunk.len();
            Ok(Some((chunk, (rest, blocking, left))))
        };
        futures_util::stream::try_unfold((rest, blocking, length), next).boxed()
    }
}

async fn next_chunk(rest: &mut Rest, blocking: &Blocking) -> Result<Bytes> {
    if let Rest::InMemory { bytes, .. } = rest {
        return Ok(Bytes::copy_from_slice(&bytes.split_to(bytes.len().min(CHUNK_BYTES))));
    }
    let Rest::OnDisk(mut records) = std::mem::replace(rest, Rest::Lost) else {
        return Err(Error::busy("the response fits neither into memory nor onto the disk"));
    };

    let (record, records) = blocking.spawn(move || (records.next(), records)).await.map_err(internal)?;
    *rest = Rest::OnDisk(records);
    Ok(record.ok_or_else(|| internal("a response on disk is truncated"))??.into_payload())
}

struct Keeper {
    memory: Arc<Memory>,
    spill: Arc<SpillFile>,
    blocking: Blocking,
    is_forced: bool,
}

impl Keeper {
    async fn park_if_slow(self, rest: Weak<Mutex<Rest>>) {
        loop {
            tokio::time::sleep(if self.is_forced { SLOW_IF_FORCED } else { SLOW }).await;
            let Some(rest) = rest.upgrade() else { return };
            if self.is_forced || self.memory.is_short() {
                return self.park(&mut *rest.lock().await).await;
            }
        }
    }

    async fn park(&self, rest: &mut Rest) {
        let Rest::InMemory { bytes, .. } = rest else { return };
        let bytes = bytes.clone();
        let mut parked = self.spill.writer();
        let write = self.blocking.spawn_write(move || {
            bytes.chunks(CHUNK_BYTES).try_for_each(|chunk| parked.push(&[], chunk))?;
            parked.finish()
        });

        match write.await {
            Ok(Ok(run)) => {
                metrics::counter!("jettra_bodies_parked_total", "kind" => "response").increment(1);
                *rest = Rest::OnDisk(run.records(0, CHUNK_BYTES));
            }
            _ if self.is_forced && self.memory.free_bytes() < 0 => *rest = Rest::Lost,
            _ => {}
        }
    }
}
