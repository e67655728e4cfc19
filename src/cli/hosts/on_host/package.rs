//! Packs this program as the Debian package `biplane`, and installs it with apt.
//!
//! The operator may have only the program, so it carries the package's other files. Unlike `config/package/build`,
//! it leaves out the manual, the examples and the chart, which nothing on a host reads.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use super::{about, output_of};
use crate::hosts::ssh::INSTALLED_PROGRAM;

struct Packed {
    /// The directory in the package.
    dir: &'static str,
    /// The file below `config`, whose name it keeps.
    source: &'static str,
    text: &'static str,
}

macro_rules! packed {
    ($($dir:literal: [$($source:literal),+]),+ $(,)?) => {
        &[$($(Packed { dir: $dir, source: $source, text: include_str!(concat!("../../../../config/", $source)) }),+),+]
    };
}

const FILES: &[Packed] = packed! {
    "DEBIAN": ["package/debian/preinst", "package/debian/postinst", "package/debian/prerm", "package/debian/postrm"],
    "usr/lib/systemd/system": [
        "biplane-agent.service", "biplane-controller.service", "biplane-database-agent.service", "biplane-driver.service",
        "biplane-gateway.service", "biplane-gateway.socket", "biplane-observer.service"
    ],
    "usr/share/biplane": ["valkey-hooks", "isolate-namespace.sh"],
    "usr/share/biplane/drivers": ["drivers/external-dns.py", "drivers/mysql.py", "drivers/patroni.py", "drivers/windows-dns.py"],
    "usr/share/doc/biplane": ["package/debian/copyright"],
};
const CONTROL: &str = include_str!("../../../../config/package/debian/control");
const NEEDRESTART: &str = include_str!("../../../../config/package/debian/needrestart.conf");
const NEEDRESTART_FILE: &str = "etc/needrestart/conf.d/biplane.conf";

/// Installs this program under `version`, if there is one, and `others` from the host's own sources.
pub(super) fn install(version: Option<&str>, others: &[String]) -> io::Result<()> {
    if version.is_none() && others.is_empty() {
        return Ok(());
    }
    // An unattended upgrade may hold the lock for minutes.
    let apt = [
        "apt-get",
        "--quiet",
        "--yes",
        "-o",
        "DPkg::Lock::Timeout=300",
        "-o",
        "Dpkg::Options::=--force-confold",
    ];
    let install = [&apt[..], &["install", "--no-install-recommends", "--no-remove"]].concat();
    if !others.is_empty() {
        // One broken source of the user's fails this. The installation then says whether that matters.
        let _ = output_of(&[&apt[..], &["update"]].concat());
        output_of(&[install.clone(), others.iter().map(String::as_str).collect()].concat())?;
    }
    let Some(version) = version else { return Ok(()) };
    let scratch = tempfile::tempdir_in("/var/cache")?;
    let (root, deb) =
        (scratch.path().join("root"), scratch.path().join("biplane.deb").display().to_string());
    lay_out(&root, version).map_err(about(&root))?;
    output_of(&[
        "dpkg-deb",
        "--root-owner-group",
        "-Znone",
        "--build",
        &root.display().to_string(),
        &deb,
    ])?;
    // Two builds of one version have no order. The operator's side has asked the cluster whether this one can join.
    output_of(&[&install[..], &["--reinstall", "--allow-downgrades", &deb]].concat()).map(drop)
}

fn lay_out(root: &Path, version: &str) -> io::Result<()> {
    let put = |path: &Path, bytes: &[u8], is_program: bool| {
        let path = root.join(path.strip_prefix("/").unwrap_or(path));
        for dir in
            Vec::from_iter(path.ancestors().skip(1).take_while(|it| !it.exists())).into_iter().rev()
        {
            fs::create_dir(dir)?;
            fs::set_permissions(dir, Permissions::from_mode(0o755))?;
        }
        fs::write(&path, bytes)?;
        fs::set_permissions(&path, Permissions::from_mode(if is_program { 0o755 } else { 0o644 }))
    };
    for Packed { dir, source, text } in FILES {
        let name = Path::new(source).file_name().unwrap_or_default();
        put(&Path::new(dir).join(name), text.as_bytes(), text.starts_with("#!"))?;
    }
    put(Path::new(INSTALLED_PROGRAM), &fs::read(std::env::current_exe()?)?, true)?;
    put(Path::new(NEEDRESTART_FILE), NEEDRESTART.as_bytes(), false)?;
    put(Path::new("DEBIAN/conffiles"), format!("/{NEEDRESTART_FILE}\n").as_bytes(), false)?;
    symlink(
        "biplane-controller.service",
        root.join("usr/lib/systemd/system/biplane-node.service"),
    )?;
    let architecture = output_of(&["dpkg", "--print-architecture"])?;
    let control = format!(
        "Package: biplane\nVersion: {version}\nArchitecture: {}\nMaintainer: biplane setup <root@localhost>\nDepends: passwd\n{CONTROL}",
        architecture.trim()
    );
    put(Path::new("DEBIAN/control"), control.as_bytes(), false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_has_every_unit_and_driver() {
        let config = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../config");
        let names = |dir: &str| {
            let entries = fs::read_dir(config.join(dir)).unwrap();
            Vec::from_iter(entries.map(|it| format!("{dir}{}", it.unwrap().file_name().display())))
        };
        let is_packed = |name: &String| name.starts_with("biplane-") || name.ends_with(".py");
        for name in [names(""), names("drivers/")].concat().into_iter().filter(is_packed) {
            assert!(FILES.iter().any(|it| it.source == name), "{name}");
        }
    }
}
