//! JSON schemas are compiled only for the test that writes `docs/reference/openapi.json`. The API serves that file.

#[cfg(not(test))]
pub(crate) use biplane_wire::NoSchema as JsonSchema;
#[cfg(test)]
pub(crate) use schemars::JsonSchema;
