//! The definition of one API route: its roles, its handler and its OpenAPI description.

use std::fmt;
use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{self, MethodRouter};
use biplane_model::AccessRole;
use futures_util::future::BoxFuture;

use super::ApiState;
use super::limits::BODY_BYTES;
use crate::schema::JsonSchema;

/// The schema generator for a body type.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    #[cfg(all(test, feature = "schemas"))]
    pub(super) schema: fn(&mut schemars::SchemaGenerator) -> schemars::Schema,
}

const fn shape<T: JsonSchema>() -> Shape {
    Shape {
        #[cfg(all(test, feature = "schemas"))]
        schema: schemars::SchemaGenerator::subschema_for::<T>,
    }
}

/// An API route: a method and a path, with their handler and documentation.
#[cfg_attr(
    not(all(test, feature = "schemas")),
    expect(dead_code, reason = "only the OpenAPI test reads some fields")
)]
pub struct Route {
    /// The method. `GET` includes `HEAD`.
    pub method: &'static str,
    /// The path, in the router's syntax.
    pub path: &'static str,
    /// The roles that may use the route. If empty, it needs no authentication.
    pub roles: &'static [AccessRole],
    /// Further roles that may use it, but only with `"dry_run": true` in the body.
    pub dry_run: &'static [AccessRole],
    /// The size limit of the body of their requests, in bytes.
    pub(super) dry_run_bytes: usize,
    pub(super) handler: MethodRouter<Arc<ApiState>>,
    pub(super) summary: &'static str,
    /// The request body, and whether it is required.
    pub(super) body: Option<(Shape, bool)>,
    /// The successful responses: status, description and body.
    pub(super) answers: Vec<(u16, &'static str, Option<Shape>)>,
    /// Error statuses in addition to those that every request of this kind can get.
    pub(super) problems: &'static [u16],
}

/// A type-erased handler. Without it, the router's services would be compiled again for each
/// handler type.
#[derive(Clone)]
struct Erased(Arc<dyn Fn(Request, Arc<ApiState>) -> Answering + Send + Sync>);

type Answering = BoxFuture<'static, Response>;

impl Erased {
    fn new<T>(handler: impl Handler<T, Arc<ApiState>, Future = Answering>) -> Self {
        Self(Arc::new(move |request, state| handler.clone().call(request, state)))
    }
}

impl Handler<(), Arc<ApiState>> for Erased {
    type Future = Answering;

    fn call(self, request: Request, state: Arc<ApiState>) -> Answering {
        self.0(request, state)
    }
}

macro_rules! methods {
    ($($name:ident $method:literal),*) => {
        $(pub(super) fn $name<T: 'static>(
            path: &'static str,
            roles: &'static [AccessRole],
            handler: impl Handler<T, Arc<ApiState>, Future = Answering>,
        ) -> Route {
            Route::new($method, path, roles, routing::$name(Erased::new(handler)))
        })*
    };
}

methods!(get "GET", post "POST", put "PUT", delete "DELETE");

impl Route {
    fn new(
        method: &'static str,
        path: &'static str,
        roles: &'static [AccessRole],
        handler: MethodRouter<Arc<ApiState>>,
    ) -> Self {
        let summary = "";
        let body = None;
        let answers = Vec::new();
        Self {
            method,
            path,
            roles,
            dry_run: &[],
            dry_run_bytes: BODY_BYTES,
            handler,
            summary,
            body,
            answers,
            problems: &[],
        }
    }

    /// Allows dry runs for these roles. Use it only where a dry run starts no program, writes no
    /// log entry and delays no other request.
    pub(super) fn dry_run_for(self, dry_run: &'static [AccessRole]) -> Self {
        Self { dry_run, ..self }
    }

    /// Accepts a larger body from the roles that may only make dry runs.
    pub(super) fn dry_run_up_to(self, dry_run_bytes: usize) -> Self {
        Self { dry_run_bytes, ..self }
    }

    pub(super) fn about(self, summary: &'static str) -> Self {
        Self { summary, ..self }
    }

    /// Documents a required JSON body.
    pub(super) fn takes<T: JsonSchema>(self) -> Self {
        Self { body: Some((shape::<T>(), true)), ..self }
    }

    /// Documents an optional JSON body.
    pub(super) fn may_take<T: JsonSchema>(self) -> Self {
        Self { body: Some((shape::<T>(), false)), ..self }
    }

    /// Documents a response with a JSON body.
    pub(super) fn gives<T: JsonSchema>(mut self, status: u16, meaning: &'static str) -> Self {
        self.answers.push((status, meaning, Some(shape::<T>())));
        self
    }

    /// Documents a response without a JSON body.
    pub(super) fn answers(mut self, status: u16, meaning: &'static str) -> Self {
        self.answers.push((status, meaning, None));
        self
    }

    /// Documents the usual 204 response to a command.
    pub(super) fn done(self) -> Self {
        self.answers(204, "It is done.")
    }

    pub(super) fn problems(self, problems: &'static [u16]) -> Self {
        Self { problems, ..self }
    }
}

impl fmt::Debug for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.path)
    }
}
