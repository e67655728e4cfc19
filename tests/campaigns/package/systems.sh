# shellcheck shell=bash disable=SC2154,SC2034
# The systems that packages are installed into. `base` is the root directory for images, and `system` one with systemd.
# Tests change only copies of them.

use_this_system() {
    base=/ system=/
}

# The release, mirror and proxy are those of this machine's apt.
use_clean_debian() {
    local kept=${BIPLANE_DEBIAN:-$work/debian} release mirror proxy=''
    base=$kept/base system=$kept/system
    [ ! -e "$kept/complete" ] || return 0
    [[ ! -e $base && ! -e $system ]] || fail "$kept has an unfinished Debian; delete the directory"
    step "debootstrap"
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    # shellcheck disable=SC2016
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Identifier: Packages' 'Origin: Debian' "Codename: $release" | sed -n 1p)
    [ -n "$mirror" ] || lacks "Debian with a mirror that apt knows; run apt-get update"
    eval "$(apt-config shell proxy Acquire::http::Proxy)"
    mkdir -p "$kept"
    quietly env ${proxy:+"http_proxy=$proxy"} unshare --mount debootstrap --variant=minbase "$release" "$base" "$mirror"
    apt-config dump | sed -n '/^Acquire::\(https\?::Proxy\|Check-\)/p' >"$base/etc/apt/apt.conf.d/mirror"
    rm -f "$base"/var/cache/apt/archives/*.deb
    cp -a "$base" "$system"
    # shellcheck disable=SC2016
    quietly unshare --mount sh -ec 'mount -t proc none "$1/proc"; DEBIAN_FRONTEND=noninteractive chroot "$1" sh -ec "
        apt-get update -q; apt-get install -y -q --no-install-recommends systemd man-db needrestart"' - "$system"
    touch "$kept/complete"
}

# A script that makes a copy of this system resemble an ordinary, offline host. It removes the
# package sources and this machine's special apt and dpkg settings.
AS_A_HOST='
    rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/* /var/lib/apt/lists/* /etc/apt/apt.conf.d/* /etc/dpkg/dpkg.cfg.d/*
    rm -f /usr/sbin/policy-rc.d /var/lib/man-db/auto-update
    echo "APT::Get::Assume-Yes true;" >/etc/apt/apt.conf.d/yes'

# Boots a copy of `system` with the files of the cluster in /root. `init` is its process 1.
boot() {
    local dir=$work/host
    rm -rf "$dir" && mkdir -p "$dir"/{seed/root,over} "$work/cgroups"
    cp -a "$work/site/." "$dir/seed/root/"
    # A cgroup of its own keeps its units apart from those of any other systemd on this machine.
    mountpoint -q "$work/cgroups" || mount -t cgroup2 none "$work/cgroups"
    cgroup=$(mktemp -d "$work/cgroups/biplane-package.XXXXXX")
    chmod 755 "$cgroup"
    (
        echo 0 >"$cgroup/cgroup.procs"
        exec nsenter --net="$work/net" unshare --fork --kill-child --pid --mount --cgroup --uts --ipc --propagation private \
            sh "$tree/tests/it/systemd/boot.sh" "$dir" '' "$system"
    ) &>"$work/logs/boot" &
    booting=$!
    await find_init
    await prints '^(running|degraded)' on_host 'systemctl is-system-running || true'
    if [ "$quick" = yes ]; then
        on_host "$AS_A_HOST"
    else
        on_host 'rm -rf /var/lib/apt/lists/*; echo "APT::Get::Assume-Yes true;" >/etc/apt/apt.conf.d/yes'
    fi
}

find_init() {
    local child
    child=$(xargs <"/proc/$booting/task/$booting/children") && grep -qx systemd "/proc/$child/comm" && init=$child
}

power_off() {
    kill -KILL "$init"
    wait "$booting" 2>/dev/null || true
    init=''
    await find "$cgroup" -depth -type d -exec rmdir {} +
}

# on_host SCRIPT: runs it as root in /root of the booted system.
on_host() {
    nsenter -t "$init" -m -p -n -u -i -r -w env -i HOME=/root DEBIAN_FRONTEND=noninteractive \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin bash -euo pipefail -c "cd /root; $1" </dev/null
}

# shows UNIT PROPERTY
shows() {
    on_host "systemctl show --value -p $2 $1"
}

# upload DIR: replaces the packages in /root of the booted system with those from DIR.
upload() {
    on_host 'rm -f biplane_*.deb biplane-*.tar.gz'
    cp "$1"/{biplane[-_]*,SHA256SUMS} "/proc/$init/root/root/"
}
