{{/* A digest of the files that a process reads only when it starts. A change restarts its pod. */}}
{{- define "biplane.startDigest" -}}
{{- $members := (include "biplane.cluster" .root | fromJson).members -}}
{{- if eq .kind "gateway" -}}
  {{- /* A gateway reads its other settings again, and keeps its connections. */ -}}
  {{- pick .parsed "host" "log" "kernel_gate" | toJson | sha256sum -}}
{{- else if eq .kind "controller" -}}
  {{- /* A controller reads these tables again. */ -}}
  {{- list (omit .parsed "notify" "proxy") $members | toJson | sha256sum -}}
{{- else -}}
  {{- list .parsed $members | toJson | sha256sum -}}
{{- end -}}
{{- end }}

{{/* What the next upgrade compares to learn whether it restarts a running process. */}}
{{- define "biplane.podDigest" -}}
{{- if and .root.Values.maintenance (eq .kind "controller") }}stopped{{ else }}{{ include "biplane.pod" . | sha256sum }}{{ end -}}
{{- end }}

{{/* The seconds that a gateway needs to stop: 5 for preStop, its `stop_timeout`, and 5 to end. At least Kubernetes' default. */}}
{{- define "biplane.gatewayGrace" -}}
{{- $units := dict "d" 86400 "h" 3600 "m" 60 "s" 1 "ms" 0.001 }}{{ $seconds := 10 -}}
{{- range regexFindAll "[0-9.]+ *(ms|[dhms])" (.parsed.stop_timeout | toString) -1 -}}
  {{- $seconds = mulf (regexFind "[0-9.]+" .) (get $units (regexFind "[a-z]+" .)) | addf $seconds -}}
{{- end -}}
{{- ceil $seconds | max 30 -}}
{{- end }}

{{/* The pod template of a process. */}}
{{- define "biplane.pod" -}}
{{- $values := .root.Values -}}
{{- $isController := eq .kind "controller" -}}
{{- $hasCertificate := has .kind (list "controller" "observer") -}}
{{- $token := not $hasCertificate | ternary $values.gatewayTokenSecret "" -}}
{{- if and $isController $values.trial }}{{ $token = $values.applyConfig.tokenSecret }}{{ end -}}
metadata:
  labels: {{- merge (include "biplane.selector" . | fromYaml) .podLabels | toYaml | nindent 4 }}
  annotations: {{- merge (dict "biplane/files" (include "biplane.startDigest" .)) .podAnnotations | toYaml | nindent 4 }}
spec:
  {{- include "biplane.podBasics" . | nindent 2 }}
  serviceAccountName: {{ .fullname }}
  automountServiceAccountToken: {{ or .serviceAccount.mountToken (not (empty .serviceAccount.roles)) }}
  {{- if eq .kind "gateway" }}
  terminationGracePeriodSeconds: {{ include "biplane.gatewayGrace" . }}
  {{- end }}
  {{- if .affinity }}
  affinity: {{ toJson .affinity }}
  {{- else }}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{ omit (include "biplane.selector" . | fromYaml) "biplane/process" | toJson }}
  {{- end }}
  {{- if $isController }}
  initContainers:
    - name: birth
      {{- include "biplane.containerBasics" . | nindent 6 }}
      command: [sh, /etc/biplane/config/birth, {{ $values.maintenance | ternary "hold" "wait" }}]
      env: [{ name: MEMBER, value: {{ quote .name }} }]
      volumeMounts:
        - { name: config, mountPath: /etc/biplane/config, readOnly: true }
        - { name: data, mountPath: /var/lib/biplane }
        {{- if .backup }}
        - { name: backups, mountPath: /var/backups/biplane, readOnly: true }
        {{- end }}
  {{- end }}
  containers:
    - name: biplane
      {{- include "biplane.containerBasics" . | nindent 6 }}
      args: [{{ .kind }}, "/etc/biplane/config/{{ .kind }}-$(POD_NAME).toml"]
      env:
        - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        {{- if and $isController $values.trial }}
        - { name: BIPLANE_DIR, value: /etc/biplane/config }
        {{- end }}
        {{- range .env }}
        - {{ toJson . }}
        {{- end }}
      {{- with .envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      {{- if $isController }}
      ports:
        - { name: member, containerPort: 7410 }
        {{- if .member.api }}
        - { name: api, containerPort: 7400 }
        {{- end }}
        {{- if .member.dns }}
        - { name: dns-udp, containerPort: 5353, protocol: UDP }
        - { name: dns-tcp, containerPort: 5353, protocol: TCP }
        {{- end }}
      {{- if .member.api }}
      # Shows whether it takes part in consensus. Its Services ignore this.
      readinessProbe:
        httpGet: { scheme: HTTPS, port: api, path: /readyz }
        timeoutSeconds: 5
      {{- end }}
      {{- else if eq .kind "gateway" }}
      ports: [{ name: admin, containerPort: 7460 }]
      # Passes with the last routes too, so a gateway stays in its Service without controllers.
      readinessProbe:
        httpGet: { port: admin, path: /readyz }
        timeoutSeconds: 5
      # Load balancers need a moment to stop sending connections.
      lifecycle:
        preStop: { exec: { command: [sleep, "5"] } }
      {{- else if eq .kind "driver" }}
      ports: [{ name: admin, containerPort: 7465 }]
      {{- end }}
      # Fails only if the process hangs. A restart does not bring a quorum back, so /readyz must not be used here.
      livenessProbe:
        exec: { command: [/usr/libexec/biplane/healthcheck] }
        {{- toYaml .livenessProbe | nindent 8 }}
      # Whole directories only: Kubernetes never renews a file that is mounted with subPath.
      volumeMounts:
        - { name: data, mountPath: /var/lib/biplane }
        - { name: tmp, mountPath: /tmp }
        - { name: config, mountPath: /etc/biplane/config, readOnly: true }
        - { name: ca, mountPath: /etc/biplane/ca, readOnly: true }
        {{- if $hasCertificate }}
        - { name: tls, mountPath: /etc/biplane/tls, readOnly: true }
        {{- end }}
        {{- if $isController }}
        - { name: tokens, mountPath: /etc/biplane/tokens, readOnly: true }
        {{- end }}
        {{- if and $hasCertificate $values.teamFiles }}
        - { name: cluster, mountPath: /etc/biplane/cluster, readOnly: true }
        {{- end }}
        {{- if .backup }}
        - { name: backups, mountPath: /var/backups/biplane }
        {{- end }}
        {{- if $token }}
        - { name: token, mountPath: /etc/biplane/token, readOnly: true }
        {{- end }}
        {{- if .checkSecret }}
        - { name: check-secret, mountPath: /etc/biplane/secrets, readOnly: true }
        {{- end }}
        {{- if .programs }}
        - { name: programs, mountPath: /usr/lib/biplane/programs, readOnly: true }
        {{- end }}
        {{- range $index, $secret := .secrets }}
        - { name: secret-{{ $index }}, mountPath: /etc/biplane/mounts/{{ $secret }}, readOnly: true }
        {{- end }}
        {{- range .volumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: { sizeLimit: 64Mi } }
    - { name: config, configMap: { name: {{ .fullname }} } }
    {{- include "biplane.caVolume" . | nindent 4 }}
    {{- if and $hasCertificate $values.teamFiles }}
    - { name: cluster, configMap: { name: {{ .root.Release.Name }}.cluster } }
    {{- end }}
    {{- with .backup }}
    - { name: backups, persistentVolumeClaim: { claimName: {{ quote .claim }} } }
    {{- end }}
    {{- $secrets := dict "token" $token "check-secret" .checkSecret }}
    {{- if $hasCertificate }}{{ $_ := set $secrets "tls" (include "biplane.tlsSecret" .) }}{{ end }}
    {{- if $isController }}{{ $_ := set $secrets "tokens" $values.tokensSecret }}{{ end }}
    {{- range $index, $secret := .secrets }}{{ $_ := set $secrets (printf "secret-%d" $index) $secret }}{{ end }}
    {{- range $volume, $secret := $secrets }}
    {{- if $secret }}
    - { name: {{ $volume }}, secret: { secretName: {{ quote $secret }}, defaultMode: {{ 0440 }} } }
    {{- end }}
    {{- end }}
    {{- with .programs }}
    - { name: programs, configMap: { name: {{ quote . }}, defaultMode: {{ 0555 }} } }
    {{- end }}
    {{- range .volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
