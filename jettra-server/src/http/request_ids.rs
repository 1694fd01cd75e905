//! The id of a request: the client's own `X-Request-Id`, or a fresh one.

use std::sync::atomic::{AtomicU64, Ordering};

use axum::http::HeaderMap;
use smol_str::{SmolStr, format_smolstr};

use crate::http::header_names::REQUEST_ID;
use crate::sys::environment::Random;

/// The maximum length of a request id that a client supplies.
const MAX_ID_BYTES: usize = 64;

/// Assigns the ids of one node's requests.
pub(super) struct RequestIds {
    /// Random, so that ids differ between nodes and restarts.
    prefix: String,
    next: AtomicU64,
}

impl RequestIds {
    pub fn new(random: &Random) -> Self {
        RequestIds { prefix: random.hex::<4>(), next: AtomicU64::new(1) }
    }

    /// The client's id if it is safe to log, or else a new one.
    pub fn assign(&self, headers: &HeaderMap) -> SmolStr {
        let given = headers.get(REQUEST_ID).and_then(|value| value.to_str().ok());
        match given.filter(|id| is_plain(id)) {
            Some(id) => id.into(),
            None => format_smolstr!("{}-{:x}", self.prefix, self.next.fetch_add(1, Ordering::Relaxed)),
        }
    }
}

fn is_plain(id: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
    (1..=MAX_ID_BYTES).contains(&id.len()) && id.bytes().all(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clients_id_is_taken_where_it_can_stand_in_a_log_line() {
        let ids = RequestIds::new(&Random::system());
        let with = |given: &str| {
            let mut headers = HeaderMap::new();
            headers.insert(REQUEST_ID, given.parse().unwrap());
            ids.assign(&headers)
        };
        assert_eq!(with("order-7.a:b_C"), "order-7.a:b_C");
        for odd in ["", "a b", "a=b", &"x".repeat(65)] {
            assert_ne!(with(odd), odd);
        }
        assert_ne!(ids.assign(&HeaderMap::new()), ids.assign(&HeaderMap::new()));
    }
}
