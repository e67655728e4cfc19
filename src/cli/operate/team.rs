//! `switch`, `freeze` and `thaw` with `--team`. Each group gets a request of
//! its own, so that its conditions, its record and the caller's limits are those of the single command.

use std::collections::BTreeMap;
use std::time::Duration;

use biplane_api::{AcceptedBody, AskedBody, FreezeBody, SwitchBody};
use biplane_kernel::controller::{GroupStatus, Plan, SwitchoverRecord};
use biplane_model::{GroupName, PlaneName, TeamName, VerificationResult};
use futures_util::{StreamExt as _, stream};

use super::approvals::{check_with, not_yet};
use super::follow::{self, WaitOutcome};
use super::switch::{check_done, fresh_key};
use crate::client::reach::Reach;
use crate::exit::{Exit, Failure};
use crate::output::show;
use crate::team::{ItemResult, Team, report};

/// Most requests that run at once, and so most switchovers that one command starts at a time.
const AT_ONCE: usize = 32;

pub(super) async fn for_each<T, F: Future<Output = ItemResult>>(
    items: impl IntoIterator<Item = T>,
    work: impl FnMut(T) -> F,
) -> Vec<ItemResult> {
    stream::iter(items).map(work).buffer_unordered(AT_ONCE).collect().await
}

/// How `switch --team` moves each group.
pub(super) struct TeamSwitch {
    pub(super) to: PlaneName,
    /// The request, without a group's epoch.
    pub(super) body: SwitchBody,
    pub(super) with_approval: bool,
    /// How long each switchover is followed. `None` only starts it.
    pub(super) wait: Option<Duration>,
}

pub(super) async fn switch(
    reach: &Reach,
    name: &TeamName,
    wish: &TeamSwitch,
    json: bool,
) -> Result<Exit, Failure> {
    let moves_now = wish.wait.is_some() && !wish.with_approval && !wish.body.dry_run;
    let mut results: BTreeMap<String, ItemResult> = BTreeMap::new();
    let mut team = Team::read(reach, name).await?;
    loop {
        // A rule may let a group move only after another, so refused ones get another try.
        let is_due = |it: &&GroupStatus| {
            leader_in(&team, it).is_none()
                && results.get(it.name.as_str()).is_none_or(|last| !last.ok && last.id.is_none())
        };
        let round =
            for_each(team.groups.iter().filter(is_due), |group| switch_one(reach, group, wish))
                .await;
        let has_moved = moves_now && round.iter().any(|it| it.ok && it.id.is_some());
        results.extend(round.into_iter().map(|it| (it.group.clone(), it)));
        // The results must be printed even if this read fails.
        match Team::read(reach, name).await {
            Ok(now) if has_moved => team = now,
            _ => break,
        }
    }
    let followers = team.groups.iter().filter_map(|it| Some((it, leader_in(&team, it)?)));
    let followers = for_each(followers, async |(group, leader)| {
        let has_moved = results.get(leader.as_str()).is_some_and(|it| it.ok);
        let result = match wish.wait.filter(|_| moves_now && has_moved) {
            Some(limit) => follower_arrives(reach, group, &wish.to, limit).await,
            None => Ok(format!("follows {leader}")),
        };
        ItemResult::new(&group.name, group.switchover.clone(), result)
    })
    .await;
    report(results.into_values().chain(followers).collect(), "", json)
}

fn leader_in<'a>(team: &Team, group: &'a GroupStatus) -> Option<&'a GroupName> {
    group.follows.as_ref().filter(|leader| team.owns(leader))
}

async fn follower_arrives(
    reach: &Reach,
    group: &GroupStatus,
    to: &PlaneName,
    limit: Duration,
) -> Result<String, Failure> {
    match &group.switchover {
        Some(id) => until_ended(reach, id, limit).await,
        None if group.plane == *to => Ok(format!("is on {to}")),
        None => Err(Failure::failed(
            format!("is still on {}", group.plane),
            format!("biplane explain {}", group.name),
        )),
    }
}

async fn switch_one(reach: &Reach, group: &GroupStatus, wish: &TeamSwitch) -> ItemResult {
    let GroupStatus { name, plane, epoch, switchover, split, .. } = group;
    let has_others =
        split.iter().flat_map(|it| &it.current).any(|(on, share)| on != plane && *share > 0);
    if *plane == wish.to && switchover.is_none() && !has_others {
        return ItemResult::new(name, None, Ok(format!("is on {plane} already")));
    }
    let body = SwitchBody { epoch: Some(*epoch), ..wish.body.clone() };
    let (client, key) = (&reach.client, fresh_key());
    let unsettled =
        |error| Failure::unsettled(error, &format!("check it with `biplane status {name}`"));
    let path =
        format!("/v1/groups/{name}/{}", if wish.with_approval { "propose" } else { "switch" });
    let mut id = None;
    let result = async {
        if body.dry_run {
            let Plan { obstacles, .. } = client.post_json(&path, &body, None).await?.body;
            return if obstacles.is_empty() {
                Ok(format!("would move to {}", wish.to))
            } else {
                Err(Failure::failed(obstacles.join("; "), ""))
            };
        }
        if wish.with_approval {
            let AskedBody { ask, .. } =
                client.post_json(&path, &body, Some(&key)).await.map_err(unsettled)?.body;
            id = Some(ask.to_string());
            return Ok("waits for another person's approval".to_owned());
        }
        let AcceptedBody { switchover, .. } =
            client.post_json(&path, &body, Some(&key)).await.map_err(unsettled)?.body;
        id = Some(switchover.clone());
        match wish.wait {
            Some(limit) => until_ended(reach, &switchover, limit).await,
            None => Ok("has started".to_owned()),
        }
    }
    .await;
    ItemResult::new(name, id, result)
}

pub(super) async fn until_ended(
    reach: &Reach,
    id: &str,
    limit: Duration,
) -> Result<String, Failure> {
    match follow::until_ended(&reach.client, id, limit, |_| {}).await? {
        WaitOutcome::Yes(record) => check_done(&record).map(|()| arrival(&record)),
        WaitOutcome::NotYet => Err(not_yet(id, limit)),
    }
}

fn arrival(record: &SwitchoverRecord) -> String {
    let mut text = format!("is on {}", record.to);
    if record
        .impact
        .verification
        .as_ref()
        .is_some_and(|it| it.result == VerificationResult::Unverified)
    {
        text.push_str(", not verified");
    }
    text.extend(
        record.handover.data.iter().map(|it| format!("; data lost: {}", show::database::loss(it))),
    );
    text
}

/// Freezes or thaws a team's groups.
pub(super) async fn freeze(
    reach: &Reach,
    name: &TeamName,
    body: &FreezeBody,
    json: bool,
) -> Result<Exit, Failure> {
    let team = Team::read(reach, name).await?;
    let results = for_each(&team.groups, async |GroupStatus { name, .. }| {
        let result = async {
            let sent = reach
                .client
                .post_json::<_, ()>(&format!("/v1/groups/{name}/freeze"), body, None)
                .await;
            sent.map_err(|error| Failure::unsettled(error, &check_with("status")))?;
            if !body.on {
                return Ok("thawed".to_owned());
            }
            // A longer freeze stays in force, so only the cluster knows the end.
            let now = reach.client.get_json::<GroupStatus>(&format!("/v1/groups/{name}")).await;
            Ok(match now.ok().and_then(|it| it.frozen_by) {
                Some(by) => by.until.map_or_else(
                    || "frozen until it is thawed".to_owned(),
                    |end| format!("frozen until {end}"),
                ),
                None => "frozen".to_owned(),
            })
        };
        ItemResult::new(name, None, result.await)
    });
    report(results.await, "", json)
}
