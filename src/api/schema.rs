//! The trait bound on request and response bodies of API routes.
//!
//! JSON schemas are compiled only for the test that writes `docs/reference/openapi.json`, because
//! the API serves that file. In other builds every type meets the bound.

#[cfg(all(test, feature = "schemas"))]
pub(crate) use schemars::JsonSchema;

#[cfg(not(all(test, feature = "schemas")))]
pub(crate) trait JsonSchema {}

#[cfg(not(all(test, feature = "schemas")))]
impl<T> JsonSchema for T {}
