//! Parses the table `kernel_gate`, which configures the packet-filter fence of an agent or a
//! gateway. Each pass in it describes traffic that is let through only while a lease is held.

use std::net::IpAddr;
use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

use biplane_config::reader::Section;
use biplane_io::packet_filter::limits::{ALLOWED_SOURCES, PASSES};
use biplane_io::packet_filter::{GateSettings, Pass, Protocol};
use biplane_model::Network;
use biplane_model::{GroupName, PlaneName};

/// The default path of `nft`, as on Debian and other distributions.
const NFT: &str = "/usr/sbin/nft";

/// Reads the table, if present. `plane` is `None` if each pass names its own plane. Otherwise it
/// holds the plane of all passes, or is `Some(None)` if the file's plane is invalid.
pub(super) fn read_kernel_gate(
    top: &Section<'_>,
    plane: Option<Option<&PlaneName>>,
) -> Option<GateSettings> {
    let section = top.section("kernel_gate")?;
    let nft = read_nft(&section);
    let passes = read_passes(&section, plane);
    section.finish();
    Some(GateSettings { nft, passes })
}

pub(super) fn read_nft(section: &Section<'_>) -> PathBuf {
    let absolute = |text: &str| match Path::new(text) {
        path if path.is_absolute() => Ok(path.to_owned()),
        _ => Err(format!("`{text}` is not an absolute path")),
    };
    let nft = section.parsed_or_none("nft", "the absolute path of nft", absolute);
    nft.unwrap_or_else(|| NFT.into())
}

fn read_passes(section: &Section<'_>, plane: Option<Option<&PlaneName>>) -> Vec<Pass> {
    let mut passes: Vec<Pass> = Vec::new();
    let tables = section.tables("passes");
    for table in tables.iter().take(PASSES) {
        let Some(pass) = read_pass(table, plane) else { continue };
        if let Some(other) = passes.iter().find(|other| passes_overlap(other, &pass)) {
            let what = format!("group {} already has a pass for these packets", other.way.0);
            let write = "write another port or address, or remove this pass";
            table.fault(&table.place_of("port"), "port", what, write);
        }
        passes.push(pass);
    }
    let place = section.place_of("passes");
    if let Some(beyond) = tables.get(PASSES) {
        let what = format!("there are {} passes; the limit is {PASSES}", tables.len());
        section.fault(&beyond.place, "passes", what, "remove some passes");
    } else if tables.is_empty() {
        let what = "is missing: without a pass, the packet-filter fence blocks nothing".to_owned();
        let write = "write [[kernel_gate.passes]] with group, protocol, address and port";
        section.fault(&place, "passes", what, write);
    }
    passes
}

fn read_pass(table: &Section<'_>, plane: Option<Option<&PlaneName>>) -> Option<Pass> {
    let group = table.parsed("group", "the name of a group", GroupName::new);
    let plane = match plane {
        Some(plane) => plane.cloned(),
        None => table.parsed("plane", "the plane to which these packets go", PlaneName::new),
    };
    let words = [Protocol::Tcp, Protocol::Udp].map(|protocol| (protocol.as_str(), protocol));
    let protocol = table.choice("protocol", &words);
    let address = table.parsed_or_none("address", "an IP address", address);
    let write = "a port, from 1 to 65535";
    if !table.has("port") {
        let what = "is missing".to_owned();
        table.fault(&table.place.clone(), "port", what, &format!("write {write}"));
    }
    let port = table.scalar_or_none("port", write, |text| {
        text.parse::<NonZeroU16>().map_err(|_| format!("`{text}` is not a port"))
    });
    let allow_from = read_allow_from(table);
    table.finish();
    Some(Pass { way: (group?, plane?), protocol, address, port: port?, allow_from })
}

fn read_allow_from(table: &Section<'_>) -> Vec<(IpAddr, u8)> {
    let example = "a list of addresses or networks, for example [\"198.51.100.50\"]";
    let list = table.list("allow_from", example);
    if let Some(beyond) = list.get(ALLOWED_SOURCES) {
        let what = format!("names {} networks; the limit is {ALLOWED_SOURCES}", list.len());
        table.fault(&beyond.place, "allow_from", what, "combine them into larger networks");
    }
    let mut networks = Vec::new();
    for item in list {
        match item.value.parse::<Network>().map(|network| network.parts()) {
            Ok((_, 0)) => {
                let what = "lets every address pass, so the fence would block nothing".to_owned();
                let write = "name only the other database host and the observers";
                table.fault(&item.place, "allow_from", what, write);
            }
            Ok(network) => networks.push(network),
            Err(why) => table.fault(&item.place, "allow_from", why, &format!("write {example}")),
        }
    }
    networks
}

fn address(text: &str) -> Result<IpAddr, String> {
    let address: IpAddr = text.parse().map_err(|_| format!("`{text}` is not an IP address"))?;
    if address.is_unspecified() {
        return Err("means every address of this host: leave the key out".to_owned());
    }
    Ok(address.to_canonical())
}

/// Returns whether some packet would match both passes.
fn passes_overlap(one: &Pass, other: &Pass) -> bool {
    let addresses =
        one.address.is_none() || other.address.is_none() || one.address == other.address;
    one.protocol == other.protocol && one.port == other.port && addresses
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use biplane_config::reader::Reader;

    use super::*;

    fn read(text: &str, plane: Option<&str>) -> Result<GateSettings, String> {
        let plane = plane.map(|plane| PlaneName::new(plane).expect("a name"));
        let read =
            Reader::read("gate.toml", text, |top| read_kernel_gate(top, plane.as_ref().map(Some)));
        read.map_err(|faults| faults.to_string())
    }

    #[test]
    fn passes_match_by_protocol_address_and_port() {
        let text = "[[kernel_gate.passes]]\ngroup = \"db\"\naddress = \"192.0.2.9\"\nport = 5432\n\
                    [[kernel_gate.passes]]\ngroup = \"db\"\nprotocol = \"udp\"\nport = 53\n";
        let gate = read(text, Some("east")).expect("it is whole");
        assert_eq!(gate.nft, Path::new("/usr/sbin/nft"));
        let [store, own] = &gate.passes[..] else { panic!("{:?}", gate.passes) };
        assert_eq!(store.address, Some("192.0.2.9".parse().expect("an address")));
        assert_eq!(
            (store.protocol, store.port.get(), store.way.1.as_str()),
            (Protocol::Tcp, 5432, "east")
        );
        assert_eq!((own.protocol, own.address), (Protocol::Udp, None));
        let of_west = text.replace("group = \"db\"", "group = \"db\"\nplane = \"west\"");
        let gate = read(&of_west, None).expect("it is whole");
        assert!(gate.passes.iter().all(|pass| pass.way.1.as_str() == "west"));
    }

    #[test]
    fn incomplete_or_overlapping_passes_are_rejected() {
        for (text, plane, expected) in [
            (
                "[kernel_gate]\n",
                Some("east"),
                "without a pass, the packet-filter fence blocks nothing",
            ),
            ("[kernel_gate]\nnft = \"nft\"\n", Some("east"), "is not an absolute path"),
            ("[[kernel_gate.passes]]\ngroup = \"db\"\nport = 0\n", Some("east"), "a port, from 1"),
            ("[[kernel_gate.passes]]\ngroup = \"db\"\n", Some("east"), "a port, from 1"),
            ("[[kernel_gate.passes]]\ngroup = \"db\"\nport = 1\n", None, "the plane to which"),
            (
                "[[kernel_gate.passes]]\ngroup = \"db\"\nplane = \"east\"\nport = 1\n",
                Some("east"),
                "`kernel_gate.passes[0].plane`",
            ),
            (
                "[[kernel_gate.passes]]\ngroup = \"db\"\naddress = \"0.0.0.0\"\nport = 1\n",
                Some("east"),
                "leave the key out",
            ),
            (
                "[[kernel_gate.passes]]\ngroup = \"a\"\nport = 1\n[[kernel_gate.passes]]\ngroup = \"b\"\n\
                 address = \"192.0.2.1\"\nport = 1\n",
                Some("east"),
                "group a already has a pass",
            ),
        ] {
            let faults = read(text, plane).expect_err(expected);
            assert!(faults.contains(expected), "{faults}");
        }
    }

    #[test]
    fn allow_from_takes_addresses_and_networks_but_not_everything() {
        let with = |list: &str| {
            let pass = "[[kernel_gate.passes]]\ngroup = 'db'\nport = 1";
            read(&format!("{pass}\nallow_from = [{list}]"), Some("east"))
        };
        let gate = with("'192.0.2.7', '2001:db8::/32'").unwrap();
        let expected = [("192.0.2.7", 32), ("2001:db8::", 32)];
        assert_eq!(gate.passes[0].allow_from, expected.map(|(at, n)| (at.parse().unwrap(), n)));
        assert!(with("'0.0.0.0/0'").unwrap_err().contains("would block nothing"));
        assert!(with("'db.example'").unwrap_err().contains("not an IP address or a network"));
        assert!(with(&"'192.0.2.7',".repeat(33)).unwrap_err().contains("the limit is 32"));
    }

    #[test]
    fn passes_over_the_limit_are_rejected() {
        let mut text = String::new();
        for port in 1..=PASSES {
            let _ = writeln!(text, "[[kernel_gate.passes]]\ngroup = \"db\"\nport = {port}");
        }
        assert_eq!(read(&text, Some("east")).expect("they are taken").passes.len(), PASSES);
        text.push_str("[[kernel_gate.passes]]\ngroup = \"db\"\nport = 999\n");
        let faults = read(&text, Some("east")).expect_err("one more is refused");
        assert!(faults.contains("the limit is 64"), "{faults}");
    }
}
