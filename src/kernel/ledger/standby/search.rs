//! Finds the servers that each broken page needs, by cutting one at a time.
//!
//! A connection that hung under a cut can stay broken for a while. So a failure counts against a server
//! only if the page has worked just before, and a round without a cut follows each one with failures.

use biplane_model::{GroupName, Reason, reasons};

use crate::drill::{
    AddressFamily, BrokenPage, CutScope, DrillFinding, NamedCrossing, PageResult, SiteDrill,
};

fn broken(drill: &SiteDrill) -> impl Iterator<Item = &BrokenPage> {
    drill.broken.values().flat_map(|pages| pages.values())
}

/// Returns the cut of the first round, if a page has failed.
pub(super) fn first(drill: &SiteDrill) -> Option<CutScope> {
    let mut results = drill.pages.values().flat_map(|pages| pages.values());
    results.any(|it| it.fails()).then_some(CutScope::Nothing)
}

/// Returns whether every page has shown what this round can show.
pub(super) fn is_round_over(drill: &SiteDrill) -> bool {
    match drill.cut.map(|cut| cut.scope) {
        Some(CutScope::Only(_)) => broken(drill).all(|page| {
            !page.has_recovered
                || page.latest.is_some_and(|it| it == PageResult::Works || it.fails())
        }),
        _ => broken(drill).all(|page| {
            page.has_recovered || page.fails_uncut || page.latest == Some(PageResult::Works)
        }),
    }
}

/// Returns the cut of the next round, or `None` if the search is over.
pub(super) fn next(drill: &SiteDrill) -> Option<CutScope> {
    let has_cut = drill.cut.is_some_and(|cut| cut.scope != CutScope::Nothing);
    let works = |page: &BrokenPage| page.latest == Some(PageResult::Works);
    let crossing = drill.crossings.get(drill.searched)?.crossing;
    if has_cut && broken(drill).any(|page| page.has_recovered && !works(page)) {
        return Some(CutScope::Nothing);
    }
    broken(drill).any(|page| page.has_recovered || works(page)).then_some(CutScope::Only(crossing))
}

/// Records what the round that ends has shown.
pub(super) fn end_round(drill: &mut SiteDrill, is_complete: bool) {
    match drill.cut.map(|cut| cut.scope) {
        None => {}
        Some(CutScope::All) => {
            for (group, pages) in &drill.pages {
                for (page, _) in pages.iter().filter(|(_, result)| result.fails()) {
                    let of_group = drill.broken.entry(group.clone()).or_default();
                    of_group.insert(page.clone(), BrokenPage::default());
                }
            }
        }
        Some(scope) => {
            for page in drill.broken.values_mut().flat_map(|pages| pages.values_mut()) {
                note(page, scope, is_complete);
            }
        }
    }
}

fn note(page: &mut BrokenPage, scope: CutScope, is_complete: bool) {
    let latest = page.latest.take();
    let (works, fails) = (latest == Some(PageResult::Works), latest.is_some_and(PageResult::fails));
    if let CutScope::Only(crossing) = scope {
        if fails && page.has_recovered {
            page.needs.insert(crossing);
        }
        page.has_recovered = works;
    } else {
        page.has_recovered |= works;
        page.fails_uncut |= fails && is_complete && !page.has_recovered && page.needs.is_empty();
    }
    page.fails_uncut &= !works;
}

/// Describes a failure under the cut whose cause is not known.
pub(super) fn with_suspects(drill: &SiteDrill, what: &Reason) -> Reason {
    reasons::without_site(&drill.home, what, &Reason::default(), &drill.crossings)
}

/// Returns why the drill proves nothing, if the hosts could go around its cut.
pub(super) fn incomplete_cut(drill: &SiteDrill) -> Option<Reason> {
    let servers: Vec<&NamedCrossing> = drill.uncut().collect();
    let family = AddressFamily::of(servers.first()?.crossing.server.ip());
    Some(reasons::cut_lacks_family(&drill.home, &family.as_str(), &servers))
}

/// Returns a finding for each broken page.
pub(super) fn findings(drill: &SiteDrill) -> Vec<DrillFinding> {
    let pages =
        drill.broken.iter().flat_map(|(group, pages)| pages.iter().map(move |it| (group, it)));
    let finding = |(group, (path, page)): (&GroupName, (&String, &BrokenPage))| DrillFinding {
        group: group.clone(),
        page: Some(path.clone()),
        under_cut: true,
        text: describe(drill, group, path, page),
    };
    pages.filter(|(group, (path, _))| !drill.is_always_slow(group, path)).map(finding).collect()
}

fn describe(drill: &SiteDrill, group: &GroupName, path: &String, page: &BrokenPage) -> Reason {
    let result = drill.pages.get(group).and_then(|pages| pages.get(path));
    let status = match result {
        Some(PageResult::Fails { status }) => *status,
        _ => None,
    };
    if page.fails_uncut {
        return reasons::standby_page_broken(path, group, &drill.plane, &status);
    }
    let what = match result {
        Some(PageResult::Slow { took_ms }) => {
            reasons::without_site_slow(path, group, &drill.plane, took_ms)
        }
        _ => reasons::without_site_page(path, group, &drill.plane, &status),
    };
    let needs: Vec<&NamedCrossing> =
        drill.crossings.iter().filter(|it| page.needs.contains(&it.crossing)).collect();
    if needs.is_empty() {
        return with_suspects(drill, &what);
    }
    reasons::without_site(&drill.home, &what, &needs, &Reason::default())
}
