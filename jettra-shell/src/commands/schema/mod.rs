//! Databases, collections, indexes and validation rules.

pub mod alter_col;
pub mod check_rules;
pub mod create_col;
pub mod create_db;
pub mod create_index;
pub mod describe;
pub mod drop_col;
pub mod drop_db;
pub mod drop_index;
pub mod natural_order;
pub mod rename_col;
pub mod rename_db;
pub mod show_collections;
pub mod show_dbs;
pub mod show_indexes;
pub mod show_options;
