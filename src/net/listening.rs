//! Lists the TCP sockets on which this host accepts connections.

use std::io::{BufRead as _, BufReader};

#[derive(Clone, Copy, Debug)]
pub struct Listening {
    pub port: u16,
    pub inode: u64,
}

pub fn sockets() -> impl Iterator<Item = Listening> {
    const LISTEN: &str = "0A";
    let socket = |line: String| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, local, _, LISTEN, _, _, _, _, _, inode, ..] => Some(Listening {
            port: u16::from_str_radix(local.rsplit(':').next()?, 16).ok()?,
            inode: inode.parse().ok()?,
        }),
        _ => None,
    };
    let files = ["/proc/net/tcp", "/proc/net/tcp6"]
        .into_iter()
        .filter_map(|it| std::fs::File::open(it).ok());
    // Linux lists the listening sockets first.
    files.flat_map(move |file| {
        BufReader::new(file).lines().skip(1).map_while(Result::ok).map_while(socket)
    })
}
