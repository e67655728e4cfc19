#!/bin/bash
# Installs the writers on one host. The engines get the settings without which they do not run on an overlay in a namespace.
cd /etc/systemd/system || exit
mkdir -p /srv/app /srv/pages /etc/docker /etc/containers
echo hello >/srv/pages/index.html
echo '{"storage-driver": "vfs", "bridge": "none", "iptables": false, "ip-forward": false, "ip-masq": false}' >/etc/docker/daemon.json
printf '%s\n' '[storage]' 'driver = "vfs"' 'runroot = "/run/containers/storage"' 'graphroot = "/var/lib/containers/storage"' >/etc/containers/storage.conf
printf '%s\n' '[containers]' 'default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]' 'pids_limit = 0' '[engine]' 'runtime = "runc"' >/etc/containers/containers.conf
systemctl enable --now dbus.socket docker
for engine in docker podman; do tar -C / -ch bin/busybox | "/usr/bin/$engine" import - localhost/box; done

unit() {
    printf '%s\n' "${@:2}" >"$1.service"
}
write="/bin/busybox sh /mnt/backups/overlap/write.sh $HOSTNAME"
box="--network host -v /mnt/backups:/mnt/backups localhost/box $write"

unit web '[Unit]' Wants=wanted.service '[Service]' "ExecStart=/bin/sh -c '$write web & exec /bin/busybox httpd -f -p 3000 -h /srv/pages'" Restart=always
unit wanted '[Service]' "ExecStart=$write wanted" Restart=always '[Install]' WantedBy=multi-user.target
unit scheduler '[Service]' "ExecStart=/bin/sh -c '$write left-behind & exec sleep infinity'" KillMode=process
echo NAME=attached >/etc/default/in-docker
unit in-docker '[Unit]' After=docker.service Requires=docker.service '[Service]' EnvironmentFile=/etc/default/in-docker 'ExecStartPre=-/usr/bin/docker rm -f attached' \
    "ExecStart=/usr/bin/docker run --name \${NAME} $box docker" 'ExecStop=/usr/bin/docker stop attached' Restart=always
# The usual shape for Compose. Its stop takes longer than a fence may.
unit docker-detached '[Unit]' After=docker.service '[Service]' Type=oneshot RemainAfterExit=yes \
    'ExecStartPre=-/usr/bin/docker rm -f detached' "ExecStart=/usr/bin/docker run -d --restart unless-stopped --name detached $box docker-detached" \
    'ExecStop=/bin/sleep 2' 'ExecStop=/usr/bin/docker stop detached'
# Without systemd's variables, Podman leaves nothing in the unit.
unit podman-detached '[Service]' Type=oneshot RemainAfterExit=yes "ExecStart=/usr/bin/env -i PATH=/usr/sbin:/usr/bin /usr/bin/podman run -d --replace --name detached $box podman-detached" \
    'ExecStop=/bin/sleep 2' 'ExecStop=/usr/bin/podman rm -f detached'
# shellcheck disable=SC2086 # several words
podman create --name attached $box podman
podman generate systemd --new --name attached >in-podman.service
podman rm attached

for name in migrate yearly; do unit $name '[Service]' Type=oneshot "ExecStart=/bin/sh -c 'echo $name >>/mnt/backups/once'"; done
printf '%s\n' '[Timer]' OnCalendar=yearly Persistent=true >yearly.timer

unit commit '[Service]' User=postgres 'ExecStart=/usr/bin/python3 /mnt/backups/overlap/commit.py' '[Install]' WantedBy=multi-user.target
systemctl daemon-reload
systemctl enable --now commit
systemctl enable wanted
