//! Users, tokens and the audit log.

mod audit_search;
pub mod change_password;
pub mod change_user;
pub mod create_user;
pub mod drop_user;
pub mod end_token;
mod old_password;
pub mod roles;
pub mod show_audit;
pub mod show_tokens;
pub mod show_users;
