"""Tries the controller's secrets with the rights of the gateway, under the shipped units."""

from pyharness.steps import require

SECRETS = "/etc/biplane/member.key /etc/biplane/tokens /var/lib/biplane"
# systemd gives a command for a reload all the limits of its unit.
TRY = r"""controller=$(systemctl show --value --property MainPID biplane-controller)
cat > /run/try-secrets <<END
for path in /etc/biplane/gateway.token %s /proc/$controller/root/etc/biplane/member.key /proc/$controller/mem; do
    (exec < \$path) 2> /dev/null && echo \$path
done > /var/lib/biplane-gateway/opened
exit 0
END
mkdir -p /run/systemd/system/biplane-gateway.service.d
printf '[Service]\nExecReload=\nExecReload=/bin/sh /run/try-secrets\n' > /run/systemd/system/biplane-gateway.service.d/try.conf
systemctl daemon-reload; systemctl reload biplane-gateway
rm /run/systemd/system/biplane-gateway.service.d/try.conf; systemctl daemon-reload
cat /var/lib/biplane-gateway/opened; rm /var/lib/biplane-gateway/opened
"""


def gateway_opens_no_secret(deployment):
    opened = deployment.on("east", TRY % SECRETS).split()
    require(opened == ["/etc/biplane/gateway.token"], f"the gateway can open {opened}")
    print("ok     the gateway can open its own token, and neither the controller's key, its data nor its memory")
