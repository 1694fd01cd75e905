//! Connections, logins, transactions and the shell itself.

pub mod begin;
pub mod clear;
pub mod commit;
pub mod connect;
pub mod edit;
pub mod exit;
pub mod format;
pub mod login;
pub mod logout;
pub mod repeat;
pub mod rollback;
pub mod source;
pub mod timing;
pub mod use_db;
pub mod whoami;
