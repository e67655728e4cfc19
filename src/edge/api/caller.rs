//! Who sends a command, and under which idempotency key.

use std::ops::Deref;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;

use super::extract::idempotency_key;
use super::problem::Problem;
use super::read::internal;
use crate::kernel::domain::Principal;

/// The authenticated sender of a command.
#[derive(Clone, Debug)]
pub(super) struct Caller {
    principal: Principal,
    /// The `Idempotency-Key` header, checked.
    pub(super) key: Option<String>,
}

impl Deref for Caller {
    type Target = Principal;

    fn deref(&self) -> &Principal {
        &self.principal
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Problem> {
        let principal = parts.extensions.get::<Principal>().cloned();
        let principal = principal.ok_or_else(|| internal("a command has an open route"))?;
        Ok(Self { principal, key: idempotency_key(&parts.headers)? })
    }
}
