//! Database operations and access control, independent of the protocol.

pub mod limit_table;
