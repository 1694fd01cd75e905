//! The fixed limits that a node reports with its configuration.

use crate::limits;
