//! The session of one client, which numbers its retryable writes.

use crate::documents::random;

pub struct Session {
    pub id: u128,
    last_number: i64,
}

impl Session {
    pub fn new() -> Session {
        Session { id: (u128::from(random()) << 64) | u128::from(random()), last_number: 0 }
    }

    pub fn next_number(&mut self) -> i64 {
        self.last_number += 1;
        self.last_number
    }

    /// The `Jettra-Session` line of the next write. It acknowledges all earlier ones.
    pub fn next_header(&mut self) -> String {
        let number = self.next_number();
        format!("jettra-session: {:032x};{number};{}\r\n", self.id, number - 1)
    }
}
