#!/bin/bash
# Installs the application on one host, and caps its gateway. A rule of `ulimit` also holds where the host's cgroups have no memory controller.
cd /etc/systemd/system || exit
mkdir -p /srv/app biplane-gateway.service.d
printf '%s\n' '[Service]' 'ExecStart=/mnt/backups/flood/node /mnt/backups/flood/application.mjs' LimitNOFILE=20000 >web.service
printf '%s\n' '[Service]' MemoryMax=256M LimitDATA=256M >biplane-gateway.service.d/memory.conf
systemctl daemon-reload
systemctl try-restart biplane-gateway
