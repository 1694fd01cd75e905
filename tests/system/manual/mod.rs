//! The manual: its links resolve, the tests that it names exist, and its tutorial and proxy configuration work.

mod links;
mod proxy;
mod tutorial;
