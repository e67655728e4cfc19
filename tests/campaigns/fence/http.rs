//! Writes over HTTP, for the gateways' `http` listeners: two writers, and the store's side.
//!
//! A gateway must check its lease before each request on a pooled connection, and also within a
//! request that outlasts the lease. So one writer sends many requests, and the other a single one.

use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::thread::sleep;
use std::time::Duration;

/// Each write is a POST request on a keep-alive connection.
pub(crate) const POSTS: &str = "posts";
/// Each write is a chunk of one endless request.
pub(crate) const UPLOAD: &str = "upload";

/// Pause between two writes. Several fit into the span that late writes are allowed.
const PACE: Duration = Duration::from_millis(20);
/// Time after which a writer gives up on its connection.
const TIMEOUT: Duration = Duration::from_millis(300);

/// Writes through a gateway until the process is killed. `how` is `POSTS` or `UPLOAD`.
pub(crate) fn write(how: &str, name: &str, gateway: SocketAddr) {
    let mut lines = (1..u64::MAX).map(|seq| format!("{name} 1.0 {seq}\n"));
    loop {
        // Every switchover ends the connection with an error.
        let _ = connect(gateway).and_then(|stream| match how {
            POSTS => post(&stream, &mut lines),
            _ => upload(&stream, &mut lines),
        });
        sleep(PACE);
    }
}

fn connect(gateway: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&gateway, TIMEOUT)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

fn post(mut stream: &TcpStream, lines: impl Iterator<Item = String>) -> io::Result<()> {
    let mut responses = BufReader::new(stream);
    for line in lines {
        let head = format!("POST / HTTP/1.1\r\nhost: db\r\ncontent-length: {}\r\n\r\n", line.len());
        stream.write_all((head + &line).as_bytes())?;
        if !read_head(&mut responses)?.starts_with("http/1.1 204") {
            break;
        }
        sleep(PACE);
    }
    Ok(())
}

fn upload(mut stream: &TcpStream, lines: impl Iterator<Item = String>) -> io::Result<()> {
    stream.write_all(b"POST / HTTP/1.1\r\nhost: db\r\ntransfer-encoding: chunked\r\n\r\n")?;
    stream.set_nonblocking(true)?;
    for line in lines {
        stream.write_all(format!("{:x}\r\n{line}\r\n", line.len()).as_bytes())?;
        sleep(PACE);
        // The store never answers an upload, so any response is an error of the gateway.
        if !stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            break;
        }
    }
    Ok(())
}

/// Serves a connection of the store until it fails. Calls `take` with `POSTS` or `UPLOAD` and the
/// line of each write.
pub(crate) fn serve(mut stream: &TcpStream, take: impl Fn(&str, &str)) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let head = read_head(&mut reader)?;
        assert!(head.contains("x-forwarded-proto"), "not from an `http` listener: {head}");
        if head.contains("chunked") {
            return read_upload(&mut reader, |line| take(UPLOAD, line));
        }
        take(POSTS, read_line(&mut reader)?.trim_end());
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n")?;
    }
}

fn read_upload(reader: &mut BufReader<&TcpStream>, take: impl Fn(&str)) -> io::Result<()> {
    // The gateway may split and join chunks.
    let mut pending = String::new();
    loop {
        let size = u64::from_str_radix(read_line(reader)?.trim(), 16).map_err(io::Error::other)?;
        reader.take(size).read_to_string(&mut pending)?;
        while let Some((line, rest)) = pending.split_once('\n') {
            take(line);
            pending = rest.to_owned();
        }
        read_line(reader)?;
    }
}

/// Returns the head of a message in lower case.
fn read_head(reader: &mut BufReader<&TcpStream>) -> io::Result<String> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head += &read_line(reader)?;
    }
    Ok(head.to_ascii_lowercase())
}

fn read_line(reader: &mut BufReader<&TcpStream>) -> io::Result<String> {
    let mut line = String::new();
    reader.read_line(&mut line)?;
    if line.ends_with('\n') { Ok(line) } else { Err(ErrorKind::UnexpectedEof.into()) }
}
