//! Connections, logins, transactions and the shell itself.

pub mod begin;
pub mod clear;
pub mod commit;
pub mod connect;
pub mod exit;
pub mod login;
pub mod logout;
pub mod rollback;
pub mod use_db;
pub mod whoami;
