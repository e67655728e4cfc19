# One release is one site. `biplane init --kubernetes` writes the values of each. Guide: docs/guides/kubernetes.md

# The text of cluster.toml, the same at every site: --set-file clusterFile=prod/cluster.toml
clusterFile: ""
# More files of the configuration, by name: --set-file teamFiles.pay=teams/pay.toml
# `cluster`, [controllers] and [observers] stay in clusterFile.
teamFiles: {}

# Stops this site's controller without a check, and keeps its pod in the container `birth`, from which you can copy its data.
maintenance: false

# Allows several controllers in this release. They fail together with this Kubernetes cluster, and restart together in an upgrade.
# Their pods get the admin token, so that `kubectl exec` can run commands.
trial: false
# Two small web servers to fail over between: the Services RELEASE-east and RELEASE-west, port 8080.
examplePlanes: false

# The processes of this site, each under its name. Each takes the keys of `defaults`, and those shown here.
controllers: {}
#  a:                       # its name under [controllers] of the cluster file
#    settings: |            # more lines for controller.toml
#      [notify.pager]
#      secret = "/etc/biplane/mounts/pager/key"
#    tlsSecret: ""          # with tls.crt and tls.key; default: biplane-NAME-tls
#    service:               # has the ports of the cluster file. Its address must be the one in that file
#      type: LoadBalancer   # or NodePort, ClusterIP
#      loadBalancerIP: 192.0.2.10
#      nodePorts: { "7410": 30410 }   # by the Service's port. With NodePort, a controller's port from 30000 to 32767 is its own
#      annotations: {}      # also: labels, loadBalancerClass, loadBalancerSourceRanges, clusterIP, externalIPs,
#                           # externalTrafficPolicy, ipFamilies, ipFamilyPolicy
#    dnsService: {}         # the same keys. If set, DNS has its own Service, for example a public one
#    backup:                # scheduled backups, in /var/backups/biplane
#      claim: backups       # a PersistentVolumeClaim of your own
#      interval: 1h
#      keep: 24
gateways: {}
#  edge-east:               # unique among all sites. The controllers know the pods as edge-east-0, edge-east-1, …
#    replicas: 2
#    settings: |            # more lines for gateway.toml. The Service gets the port of each listener, and the pod time for `stop_timeout`
#      site = "east"
#      [[listen]]
#      address = "[::]:443"
#      route = "web"
#    service: {}
observers: {}
#  probe-1:                 # its name under [observers] of the cluster file
#    settings: ""           # more lines for observer.toml
#    tlsSecret: ""
drivers: {}
#  routes-east:             # unique among all sites
#    settings: |            # more lines for driver.toml
#      site = "east"
#      [targets.web]
#      …

# For all processes. A process's own maps are merged with these, and its other values replace them.
defaults:
  # Default: biplane:VERSION. Build it as docs/guides/packages.md says, and push it to your registry.
  image: ""
  imagePullPolicy: IfNotPresent
  imagePullSecrets: []
  # Secrets to mount, each at /etc/biplane/mounts/NAME, for files that `settings` name.
  secrets: []
  # A Secret for /etc/biplane/secrets. Health checks may send its files, and so every admin can read them.
  checkSecret: ""
  # A ConfigMap with programs for hooks, checks and drivers. They are executable, in /usr/lib/biplane/programs.
  programs: ""
  # As in a container or a pod.
  env: []
  envFrom: []
  volumes: []
  volumeMounts: []
  # No CPU limit: a throttled controller misses heartbeats.
  resources:
    requests: { cpu: 100m, memory: 128Mi }
  # The probe fails only if the process hangs.
  livenessProbe: { initialDelaySeconds: 60, periodSeconds: 20, timeoutSeconds: 15, failureThreshold: 3 }
  # Only here, not for one process. null removes a key: OpenShift assigns runAsUser, runAsGroup and fsGroup itself.
  podSecurityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  podAnnotations: {}
  podLabels: {}
  # Each process has its own service account, RELEASE-NAME.
  serviceAccount:
    annotations: {}
    # Roles for it: a list of { namespace, rules }. The default namespace is that of the release.
    roles: []
    # Mounts its token without `roles`, for a binding of your own.
    mountToken: false
  # Kubernetes does not let an upgrade change these.
  storage:
    className: ""
    # Default: 2Gi for a controller, and 1Gi for the others.
    size: ""

# The authorities that all processes trust. A ConfigMap, as from trust-manager, takes the place of the Secret.
ca:
  secret: biplane-ca
  configMap: ""
  key: ca.crt
# The controllers' token file, under the key `tokens`.
tokensSecret: biplane-tokens
# The token of gateways and drivers, under the key `token`.
gatewayTokenSecret: biplane-gateway-token

# With an issuer, cert-manager issues the certificates of controllers and observers. Its root must be in `ca` at every site.
# Its certificates can give the rights of an admin, so use an issuer for Biplane alone.
certManager:
  issuerRef: {}
  duration: 2160h

# Before an upgrade, a Job checks the new files with the new program. If this site's controller will restart, it also checks that
# the cluster can spare it.
upgradeCheck:
  enabled: true
  # With the role viewer, under the key `token`.
  tokenSecret: biplane-viewer-token
  # The sites take turns by the clock, so that those that upgrade together do not all pass the check. Use the same value at
  # every site. 0 turns this off.
  turnSeconds: 60

# After an upgrade, a Job activates `clusterFile`. Turn this on at one site only.
applyConfig:
  enabled: false
  # With the role admin, under the key `token`.
  tokenSecret: biplane-admin-token
  # The Job fails if the file removes something or causes a failover. A list of names allows their removal, and true allows all.
  allowRemovals: false
