//! A program that uses the whole public API of the client of each release from a7c10c3 to c5d2bbce. It stops
//! compiling if a change breaks it.
//!
//! It was generated from the declarations of those commits. It calls every function with its argument and return
//! types, destructures every struct, matches every enum exhaustively, and requires every trait implementation. If it
//! fails, restore the API; do not edit the program.
#![allow(dead_code, clippy::too_many_arguments, clippy::type_complexity, clippy::let_underscore_must_use)]

use std::fmt::Debug;

use jettra_client::{self as c, JettraClient, testing, tls, wire};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Compiles only if the type implements the traits.
macro_rules! implements {
    ($type:ty: $($traits:tt)+) => {{
        fn check<T: $($traits)+>() {}
        check::<$type>();
    }};
}

mod client_items;
mod items_of_0_2;
mod items_of_0_3;
mod items_of_0_4;
mod items_of_0_5;
mod items_of_0_6;
mod types_items;
mod wire_items;
mod wire_items_of_0_3;

/// Compiles only if the future can be spawned on a multi-threaded runtime.
fn send<F: Future + Send>(future: F) -> F {
    future
}
