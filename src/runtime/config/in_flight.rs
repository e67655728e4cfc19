//! Parses `[[limits]]` and `priority` in `gateway.toml`.

use std::collections::BTreeSet;

use biplane_config::limits;
use biplane_config::reader::Section;
use biplane_gateway::{InFlight, LimitSettings, Listen, Priority};
use biplane_model::{PlaneName, ServiceName};

pub(super) fn read_priority(section: &Section<'_>) -> Option<Priority> {
    let words = Priority::ALL.map(|it| (it.as_str(), it));
    section.has("priority").then(|| section.choice("priority", &words))
}

pub(super) fn read_limits(top: &Section<'_>, listeners: &[Listen]) -> Vec<LimitSettings> {
    let mut all: Vec<LimitSettings> = Vec::new();
    for table in top.tables("limits") {
        let routes = read_routes(&table, listeners);
        let in_flight = read_in_flight(&table);
        let queue = table.time("queue", &limits::LIMIT_QUEUE);
        table.finish();
        if let Some(route) =
            routes.iter().find(|it| all.iter().any(|other| other.routes.contains(*it)))
        {
            let what = format!("route `{route}` has a limit already");
            table.fault(
                &table.place_of("routes"),
                "routes",
                what,
                "list each route in one [[limits]] only",
            );
        }
        all.extend(in_flight.map(|in_flight| LimitSettings { routes, in_flight, queue }));
    }
    all
}

/// A connection in `tcp` mode keeps its slot while it is idle, so such a route must be named.
fn read_routes(table: &Section<'_>, listeners: &[Listen]) -> BTreeSet<ServiceName> {
    let write = "a list of this file's routes, for example [\"shop\"]";
    let named = table.list("routes", write);
    if named.is_empty() {
        let in_http = listeners.iter().filter(|it| it.http.is_some());
        let routes: BTreeSet<_> = in_http.flat_map(Listen::routes).cloned().collect();
        if table.has("routes") || (routes.is_empty() && !listeners.is_empty()) {
            let what = "names no route, so nothing would be limited".to_owned();
            table.fault(&table.place_of("routes"), "routes", what, &format!("write {write}"));
        }
        return routes;
    }
    let routes = named.into_iter().filter_map(|item| {
        let route = listeners.iter().flat_map(Listen::routes).find(|it| it.as_str() == item.value);
        if route.is_none() {
            let what = format!("no listener uses a route `{}`", item.value);
            table.fault(&item.place, "routes", what, &format!("write {write}"));
        }
        route.cloned()
    });
    routes.collect()
}

fn read_in_flight(table: &Section<'_>) -> Option<InFlight> {
    const KEY: &str = "in_flight";
    let write = "write in_flight = 100 for each plane, or in_flight = { west = 100 }";
    let slots = |number: u64| usize::try_from(number).ok();
    if !table.has(KEY) {
        table.fault(&table.place, KEY, "is missing".to_owned(), write);
        return None;
    }
    let Some(mut planes) = table.text_or_table(KEY) else {
        return table.number(KEY, &limits::LIMIT_IN_FLIGHT).and_then(slots).map(InFlight::Same);
    };
    let keys = planes.keys();
    if keys.is_empty() {
        table.fault(&table.place_of(KEY), KEY, "names no plane".to_owned(), write);
    }
    let of_planes = keys.iter().filter_map(|key| {
        let plane = PlaneName::new(&key.value)
            .inspect_err(|why| planes.fault(&key.place, &key.value, why.to_string(), write));
        Some((plane.ok()?, slots(planes.named_number(key, &limits::LIMIT_IN_FLIGHT)?)?))
    });
    Some(InFlight::ByPlane(of_planes.collect()))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::super::parse_gateway;
    use super::*;

    fn read(limits: &str) -> Result<Vec<LimitSettings>, String> {
        let text = format!(
            "name = \"g\"\ncontrollers = [\"192.0.2.1:7400\"]\nca = \"ca\"\ntoken = \"t\"\n\
             [[listen]]\naddress = \"192.0.2.9:80\"\nroute = \"web\"\nmode = \"http\"\n\
             rules = [{{ path = \"/pay\", route = \"pay\", priority = \"high\" }}]\n\
             [[listen]]\naddress = \"192.0.2.9:5432\"\nroute = \"db\"\n[[limits]]\n{limits}\n"
        );
        let settings = parse_gateway(Path::new("gateway.toml"), &text);
        settings.map(|it| it.limits).map_err(|faults| faults.to_string())
    }

    #[test]
    fn limit_covers_the_http_routes_unless_it_names_others() {
        let all =
            read("in_flight = 4\n[[limits]]\nroutes = [\"db\"]\nin_flight = { west = 9 }").unwrap();
        let routes = |limit: &LimitSettings| {
            Vec::from_iter(limit.routes.iter().map(ToString::to_string)).join(" ")
        };
        assert_eq!([routes(&all[0]), routes(&all[1])], ["pay web", "db"]);
        assert_eq!(all[0].in_flight, InFlight::Same(4));
        for (text, expected) in [
            ("", "is missing"),
            ("in_flight = 0", "in_flight"),
            ("in_flight = {}", "names no plane"),
            ("in_flight = 1\nroutes = []", "names no route"),
            ("in_flight = 1\nroutes = [\"wbe\"]", "no listener uses a route `wbe`"),
            ("in_flight = 1\n[[limits]]\nin_flight = 2", "has a limit already"),
        ] {
            let faults = read(text).expect_err(text);
            assert!(faults.contains(expected), "{faults}");
        }
    }
}
