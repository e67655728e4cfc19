# Every option of the chart, on top of the values that `init` writes for controller a of cluster.toml.
examplePlanes: true
defaults:
  image: registry.example.com/biplane:1
  imagePullPolicy: Always
  imagePullSecrets: [{ name: registry }]
  env: [{ name: TZ, value: UTC }]
  envFrom: [{ secretRef: { name: cloud } }]
  resources: { limits: { memory: 1Gi } }
  livenessProbe: { periodSeconds: 60 }
  podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null }
  nodeSelector: { pool: system }
  tolerations: [{ key: system, operator: Exists }]
  priorityClassName: high
  podAnnotations: { team: platform }
  podLabels: { team: platform }
  storage: { className: fast }
controllers:
  a:
    settings: |
      dns_threads = 2
      [pull]
      http = "0.0.0.0:7430"
      [log]
      format = "json"
    secrets: [pager]
    checkSecret: checks
    programs: hooks
    storage: { size: 5Gi }
    backup: { claim: backups, interval: 30m, keep: 48 }
    service:
      nodePorts: { "443": 30043 }
      ipFamilyPolicy: PreferDualStack
      annotations: { internal: "true" }
      labels: { pool: private }
      loadBalancerClass: example.com/balancer
      loadBalancerSourceRanges: [198.51.100.0/24]
    serviceAccount:
      roles:
        - rules: [{ apiGroups: [apps], resources: [deployments/scale], resourceNames: [web], verbs: [patch] }]
gateways:
  edge:
    replicas: 2
    settings: |
      [[listen]]
      address = "0.0.0.0:443"
      route = "web"
    # Kubernetes draws the addresses of other Services from above the first 16 of the range.
    service: { type: ClusterIP, clusterIP: 10.96.0.8, externalIPs: [192.0.2.80], externalTrafficPolicy: Cluster }
    volumes: [{ name: logs, emptyDir: {} }]
    volumeMounts: [{ name: logs, mountPath: /var/log/biplane }]
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms: [{ matchExpressions: [{ key: edge, operator: Exists }] }]
observers:
  near:
    tlsSecret: biplane-near-tls
    programs: hooks
    serviceAccount: { mountToken: true }
drivers:
  routes:
    secrets: [pager]
    settings: |
      [targets.web]
      kind = "endpointslice"
      route = "web"
      url = "https://kubernetes.default.svc"
      token = "/etc/biplane/mounts/pager/key"
      namespace = "default"
      name = "web"
    serviceAccount:
      annotations: { eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/biplane" }
      roles:
        - namespace: default
          rules: [{ apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [get, patch] }]
ca: { configMap: roots, key: bundle.pem }
certManager:
  issuerRef: { name: biplane, kind: Issuer }
applyConfig: { allowRemovals: [blog] }
upgradeCheck: { turnSeconds: 30 }
