//! Cluster status, membership and settings.

pub mod autopilot;
mod autopilot_status;
pub mod demote;
pub mod deregister;
pub mod doctor;
pub mod events;
pub mod health;
pub mod leader;
pub mod log_level;
pub mod nodes;
pub mod pause;
pub mod placement;
mod plan;
pub mod promote;
pub mod register;
pub mod report;
pub mod resume;
pub mod safe_to_stop;
pub mod settings;
pub mod show_config;
pub mod show_metrics;
pub mod status;
pub mod stop;
pub mod transfer;
pub mod upgrade;
