//! A wrapper that shortens debug builds.
//!
//! For each future that is boxed or spawned, the compiler proves `Send` by visiting every type that the future can reach.
//! It repeats that walk for each future, and a reference to the service reaches most of the node. A trait object ends the
//! walk, so the fields that lead from one large component to another are [`Opaque`].

use std::ops::Deref;

/// A value whose `Send` and `Sync` the compiler proves only where it is wrapped.
#[cfg(debug_assertions)]
pub struct Opaque<T>(Box<dyn std::borrow::Borrow<T> + Send + Sync>);

/// A release build stores the value itself, so that no request pays for an indirect call.
#[cfg(not(debug_assertions))]
pub struct Opaque<T>(T);

impl<T: Send + Sync + 'static> Opaque<T> {
    pub fn new(value: T) -> Self {
        #[cfg(debug_assertions)]
        let value = Box::new(value);
        Opaque(value)
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        let value = &self.0;
        #[cfg(debug_assertions)]
        let value = (**value).borrow();
        value
    }
}
