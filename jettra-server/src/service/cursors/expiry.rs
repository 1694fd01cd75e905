//! Closes abandoned cursors.

use super::cursor::Rest;
use crate::service::shared::Service;

/// Closes the cursors that have been idle for too long or cannot continue.
pub fn expire(service: &Service) {
    service.cursors.expire(service.cluster.disk.is_full());
    let state = service.cluster.state();
    service.cursors.remove_idle(|cursor| {
        matches!(cursor.rest, Rest::Lost)
            || match &cursor.transaction {
                Some(id) => !service.transactions.is_open(id),
                None => !state.as_ref().is_ok_and(|state| state.owns(&cursor.pin)),
            }
    });
}
