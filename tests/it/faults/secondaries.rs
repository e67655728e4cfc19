//! Tests that a secondary DNS server that misses NOTIFY messages is reported until it catches up.

use std::io::Write as _;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use domain::base::Header;
use domain::base::iana::Opcode;

use crate::process::until;
use crate::world::{LIMIT, World};

/// Starts a secondary that answers SOA queries with the record of the last NOTIFY message. While
/// `blocked` is set, it gets no NOTIFY messages, as behind a firewall.
fn secondary(blocked: Arc<AtomicBool>) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap();
    std::thread::spawn(move || {
        let (mut octets, mut last_notify) = ([0; 512], None);
        while let Ok((len, from)) = socket.recv_from(&mut octets) {
            let asked = *Header::for_message_slice(&octets);
            if asked.opcode() == Opcode::NOTIFY {
                if blocked.load(Ordering::Relaxed) {
                    continue;
                }
                last_notify = Some(octets[..len].to_vec());
            }
            let Some(mut answer) = last_notify.clone() else { continue };
            let header = Header::for_message_slice_mut(&mut answer);
            header.set_id(asked.id());
            header.set_opcode(asked.opcode());
            header.set_qr(true);
            socket.send_to(&answer, from).unwrap();
        }
    });
    address
}

#[test]
fn secondary_that_misses_notify_is_reported_until_it_follows() {
    let blocked = Arc::new(AtomicBool::new(false));
    let address = secondary(Arc::clone(&blocked));
    let world = World::steady_prepared(&[], |world| {
        let table = format!("[secondaries.company]\nnotify = ['{address}']\nallow = ['127.0.0.1']");
        let file = std::fs::File::options().append(true).open(world.file("a/controller.toml"));
        writeln!(file.unwrap(), "{table}").unwrap();
    });
    let expected = |args: &[&str], words: &str| {
        until(LIMIT, || {
            let (code, output) = world.biplane(args);
            let output = output.split_whitespace().collect::<Vec<_>>().join(" ");
            if output.contains(words) { Ok(code) } else { Err(output) }
        })
    };
    let follows = format!("secondary company ({address}) follows");
    expected(&["ready", "shop"], &follows);

    blocked.store(true, Ordering::Relaxed);
    let (code, output) = world.biplane(&["switch", "shop", "--to", "west"]);
    assert_eq!(code, Some(0), "{output}");
    let behind = format!("secondary company ({address}) still has serial");
    expected(&["status"], &behind);
    assert_eq!(expected(&["ready", "shop"], &behind), Some(1));

    blocked.store(false, Ordering::Relaxed);
    expected(&["ready", "shop"], &follows);
}
