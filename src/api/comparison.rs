//! The plane comparison, as measured by the responding controller.

use std::sync::Arc;

use axum::response::Response;
use biplane_model::GroupName;

use super::extract::Named;
use super::problem::{Problem, ProblemKind};
use super::read::{ReadState, no_such_group};

pub(super) async fn all(seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| Ok(view.comparisons().collect::<Vec<_>>())).await
}

pub(super) async fn one(Named(name): Named, seen: ReadState) -> Result<Response, Problem> {
    let view = Arc::clone(seen.view());
    seen.answer(move |_, _| {
        let group = GroupName::new(&name).ok().filter(|it| view.routes.contains_key(it));
        let group = group.ok_or_else(|| no_such_group(&name, view.cluster.as_deref()))?;
        view.group_comparison(&group).ok_or_else(|| {
            let next = "remove it from `exclude` under [comparison] in cluster.toml";
            Problem::new(
                ProblemKind::NotFound,
                format!("the planes of `{group}` are not compared"),
                next,
            )
        })
    })
    .await
}
