# shellcheck shell=bash disable=SC2154,SC2016
# Installs the Debian package and the tarball, and runs their units under systemd.

UNITS=(biplane-controller biplane-observer biplane-gateway biplane-agent)

# Installs the package with dpkg alone, on a minimal system without systemd. That system must
# already satisfy the package's dependencies.
test_bare_system() {
    step "package: install and purge on the bare system"
    cp -a "$base" bare
    cp first/*.deb bare/biplane.deb
    quietly chroot bare sh -ec 'dpkg -i /biplane.deb; biplane --version; id biplane; dpkg --purge biplane'
    equal "$(find bare -iname '*biplane*')" bare/biplane.deb
    rm -rf bare
}

# set_up PAGE UNIT: runs the guide's commands that set up UNIT, except the line that copies the unit
# file.
set_up() {
    quietly on_host "$(block "$1" "--now $2" | sed "/^cp $2.service /d")"
}

# apt_command TEXT: asserts that a table in the guide lists this command, and runs it.
apt_command() {
    grep -qF "| \`$1\` |" "$tree/docs/guides/packages.md" || fail "packages.md does not have \`$1\`"
    quietly on_host "$1"
}

# each PROPERTY: prints this property of all four units on one line.
each() {
    shows "${UNITS[*]}" "$1" | xargs
}

# runs UNIT FILE: succeeds if the unit's main process executes FILE. Linux appends " (deleted)" to
# the path of a program that was replaced.
runs() {
    [ "$(on_host "readlink /proc/$(shows "$1" MainPID)/exe")" = "$2" ]
}

# Prints the service account, and the owners, modes and checksums of all files that package
# operations must preserve.
fingerprint() {
    on_host 'id biplane; set -- /etc/biplane /var/lib/biplane* /var/backups/biplane
        find "$@" -printf "%p %U:%G %m\n" | sort; find "$@" -type f -exec cksum {} + | sort'
}

# has_manual PREFIX
has_manual() {
    local command
    for command in biplane "${UNITS[@]}"; do
        contains "$(on_host "zcat $1/share/man/man1/$command.1.gz")" ".TH $command 1"
    done
    equal "$(on_host "set +eu; . $1/share/bash-completion/completions/biplane
        COMP_WORDS=(biplane evac) COMP_CWORD=1; _biplane biplane evac biplane; echo \${COMPREPLY[*]}")" evacuate
    on_host "test -s $1/share/zsh/*/_biplane -a -s $1/share/fish/vendor_completions.d/biplane.fish"
    on_host "test -s $1/share/doc/biplane/docs/guides/packages.md"
    [ "$quick" = yes ] || contains "$(on_host 'man biplane switch')" --no-wait
}

test_package() {
    new_cluster
    boot
    package_installs
    package_upgrades
    package_is_removed
    controller_unit
    power_off
}

package_installs() {
    step "package: install, and start all four units"
    upload first
    quietly on_host "$(block packages 'apt install')"
    equal "$(each ActiveState)" 'inactive inactive inactive inactive'
    equal "$(each UnitFileState)" 'disabled disabled disabled disabled'
    equal "$(on_host 'stat -c "%U:%G %a" /etc/biplane /var/backups/biplane' | xargs)" 'root:biplane 750 biplane:biplane 700'
    quietly on_host 'dpkg --verify biplane'
    equal "$said" ''
    has_manual /usr
    cmp "$tree/config/biplane-controller.service" "/proc/$init/root/usr/lib/systemd/system/biplane-controller.service"

    start_others
    set_up deployment biplane-controller
    set_up deployment biplane-observer
    set_up deployment biplane-gateway
    set_up agents biplane-agent
    equal "$(shows biplane-node Id)" biplane-controller.service
    contains "$(shows biplane-controller FragmentPath)" /lib/systemd/system/
    equal "$(on_host "stat -c %U /proc/$(shows biplane-controller MainPID)")" biplane
    all_roles_serve
    write_data written-before-the-upgrade

    # Check where the controller may write: as its user, and in the mount namespace of its unit.
    local as_controller
    as_controller="nsenter -t $(shows biplane-controller MainPID) -m setpriv --reuid biplane --regid biplane --clear-groups"
    on_host "$as_controller cp /etc/biplane/cluster.toml /var/backups/biplane/backup"
    exits 1 on_host "nsenter -t $(shows biplane-controller MainPID) -m touch /var/backups/other"
}

package_upgrades() {
    step "package: upgrade"
    local before unit
    before=$(each MainPID)
    on_host 'chmod 770 /var/backups/biplane'
    upload second
    quietly on_host "$(block packages 'apt install')"
    contains "$said" "${UNITS[*]}"
    contains "$(on_host 'dpkg-query -W biplane')" "$(dpkg-deb -f second/*.deb Version)"
    if [ "$quick" = no ]; then
        quietly on_host 'needrestart -l -r a'
        contains "$said" 'being deferred'
        contains "$said" biplane-controller
    fi
    equal "$(each MainPID)" "$before"
    equal "$(each NeedDaemonReload)" 'no no no no'
    equal "$(on_host 'stat -c %a /var/backups/biplane')" 770
    runs biplane-controller '/usr/bin/biplane (deleted)'

    quietly on_host "$(block packages 'systemctl restart')"
    for unit in "${UNITS[@]}"; do
        await runs "$unit" /usr/bin/biplane
        equal "$(on_host "cksum </proc/$(shows "$unit" MainPID)/exe")" "$(cksum <second/image/biplane)"
    done
    all_roles_serve
    has_data written-before-the-upgrade
}

package_is_removed() {
    step "package: remove, and install again"
    local before
    apt_command 'apt remove biplane'
    stop_others
    equal "$(each MainPID)" '0 0 0 0'
    on_host 'test ! -e /usr/bin/biplane'
    before=$(fingerprint)
    contains "$before" '/var/backups/biplane/backup '
    quietly on_host "$(block packages 'apt install')"
    equal "$(each UnitFileState)" 'enabled enabled enabled enabled'
    equal "$(fingerprint)" "$before"
    on_host 'systemctl start biplane-controller'
    has_data written-before-the-upgrade

    step "package: purge, and install again"
    on_host 'systemctl stop biplane-controller; systemctl -q enable biplane-gateway.socket'
    before=$(fingerprint)
    apt_command 'apt purge biplane'
    contains "$said" 'keeps its data'
    contains "$said" '  /var/lib/biplane-agent'
    equal "$(fingerprint)" "$before"
    quietly on_host 'find /etc/systemd /usr/lib/systemd /usr/share/man -name "biplane*"'
    equal "$said" ''
    quietly on_host "$(block packages 'apt install')"
    equal "$(each UnitFileState)" 'disabled disabled disabled disabled'
    equal "$(fingerprint)" "$before"
    on_host 'systemctl start biplane-controller'
    has_data written-before-the-upgrade
    start_others
    await ask_controller /readyz
    stop_others
}

# ends_with CODE: starts the controller's unit with a program that only exits.
ends_with() {
    on_host "mkdir -p /run/systemd/system/biplane-controller.service.d
        printf '[Service]\nExecStart=\nExecStart=/bin/sh -c \"exit $1\"\n' >/run/systemd/system/biplane-controller.service.d/exit.conf
        systemctl daemon-reload; systemctl restart --no-block biplane-controller"
}

controller_unit() {
    step "unit: starts without the directory for backups, and restarts after exit code 1, not after 78"
    on_host 'rm -r /var/backups/biplane; systemctl restart biplane-controller'
    ends_with 78
    await prints '^failed$' shows biplane-controller ActiveState
    equal "$(shows biplane-controller ExecMainStatus) $(shows biplane-controller NRestarts)" '78 0'
    ends_with 1
    await prints '^[1-9]' shows biplane-controller NRestarts
}

test_tarball() {
    step "tarball: install, run a controller, and upgrade"
    new_cluster
    boot
    upload first
    quietly on_host "$(block packages 'tar -x')"
    has_manual /usr/local
    start_others
    set_up deployment biplane-controller
    runs biplane-controller /usr/local/bin/biplane
    write_data written-from-the-tarball
    stop_others

    upload second
    quietly on_host "$(block packages 'tar -x')"
    runs biplane-controller '/usr/local/bin/biplane (deleted)'
    on_host 'systemctl restart biplane-controller'
    runs biplane-controller /usr/local/bin/biplane
    has_data written-from-the-tarball
    power_off
}
