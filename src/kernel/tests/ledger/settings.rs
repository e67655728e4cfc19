//! Group and zone settings for the ledger's test cluster.

use biplane_model::OnSwitch;

use super::*;

pub(super) fn settings(services: &[&str]) -> Group {
    Group {
        services: services.iter().map(|name| service(name)).collect(),
        out_when: OutWhen::AnyCritical,
        home: plane("east"),
        policy: Policy {
            mode: Mode::Auto,
            dwell: secs(10),
            budget: Some(Budget::written(2, secs(3600))),
            flap_limit: Some(FlapLimit { downs: 2, window: secs(60) }),
            when_both_down: WhenBothDown::Keep,
            degraded_is_out: false,
            ask_expires: biplane_kernel::policy::ASK_EXPIRES,
            license: None,
            failback: None,
            max_errors: None,
            when_slow: None,
        },
        on_switch: OnSwitch::Drain,
        split: BTreeMap::new(),
        affinity: biplane_model::Affinity::default(),
        exclusive: None,
        hooks: biplane_kernel::switchover::Hooks::default(),
        drill: None,
        abort: None,
        two_persons: false,
        renamed_from: None,
        database: None,
        follows: None,
        team: None,
        shared: Vec::new(),
        needs: Vec::new(),
        gateways: BTreeMap::new(),
        public_name: None,
        no_fallback: false,
        both_planes_write: false,
    }
}

pub(super) fn zone(name: &str) -> (String, ZoneSettings) {
    let address = |text: &str| vec![text.parse().expect("an address")];
    let origin = format!("{name}.test");
    let settings = ZoneSettings {
        origin: origin.clone(),
        ttl: 5,
        soa: Soa {
            mname: format!("ns1.{origin}"),
            rname: format!("ops.{origin}"),
            refresh: 60,
            retry: 10,
            expire: 3600,
            negative_ttl: 5,
        },
        name_servers: Vec::new(),
        names: vec![ZoneName {
            name: format!("www.{origin}"),
            group: group(name),
            addresses: [("east", "10.0.0.1"), ("west", "10.0.0.2")]
                .map(|(at, text)| (plane(at), address(text)))
                .into(),
            aliases: BTreeMap::new(),
            all_gateways: false,
        }],
        fixed: Fixed::default(),
        cut_off: CutOff::ServeStale,
    };
    (origin, settings)
}
