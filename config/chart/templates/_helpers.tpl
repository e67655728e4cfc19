{{/*
Parses TOML, and gives JSON, with the key Error if that fails. `tpl` hides fromToml from a Helm that lacks it, which would otherwise
stop before it could say what to do.
*/}}
{{- define "biplane.toml" -}}
{{- $version := .root.Capabilities.HelmVersion.Version -}}
{{- if semverCompare "<3.17.0-0" $version }}{{ fail (printf "this chart needs Helm 3.17 or later, and this is %s" $version) }}{{ end -}}
{{- $parsed := tpl "{{ fromToml .text | toJson }}" (dict "text" (.text | default "" | trimPrefix "\ufeff")) | fromJson -}}
{{- if and $parsed.Error (semverCompare "<4.2.0-0" $version) -}}
  {{- $_ := set $parsed "Error" (printf "%s. If `biplane config check` accepts it, use Helm 4.2 or later, or keep to TOML 1.0: write each inline table on one line, without a final comma" $parsed.Error) -}}
{{- end -}}
{{- toJson $parsed -}}
{{- end }}

{{/* The text of the cluster file, without a byte order mark. */}}
{{- define "biplane.clusterFile" -}}
{{- required "clusterFile is empty: add --set-file clusterFile=DIR/cluster.toml" .Values.clusterFile | trimPrefix "\ufeff" -}}
{{- end }}

{{/* Where a pod finds the configuration: one file, or a directory with the teams' files. */}}
{{- define "biplane.clusterPath" }}/etc/biplane/{{ if .Values.teamFiles }}cluster{{ else }}config/cluster.toml{{ end }}{{ end }}

{{/* The data of that directory's ConfigMap. It has one of its own, so that a further file changes no pod. */}}
{{- define "biplane.clusterDirectory" -}}
cluster.toml: {{ include "biplane.clusterFile" . | toJson }}
{{- range $name, $text := .Values.teamFiles }}
{{- if eq $name "cluster" }}{{ fail "teamFiles.cluster would replace clusterFile: choose another name" }}{{ end }}
{{ $name }}.toml: {{ trimPrefix "\ufeff" $text | toJson }}
{{- end }}
{{- end }}

{{/* The cluster file as JSON. Names, addresses and ports come from it, so that the values cannot contradict it. */}}
{{- define "biplane.cluster" -}}
{{- $cluster := include "biplane.toml" (dict "root" . "text" (include "biplane.clusterFile" .)) | fromJson -}}
{{- if $cluster.Error }}{{ fail (printf "clusterFile must be the text of cluster.toml, as from --set-file: %s" $cluster.Error) }}{{ end -}}
{{- /* Both names of a renamed key work. The templates use the old ones. */ -}}
{{- with $cluster.controllers }}{{ $_ := set $cluster "members" . }}{{ end -}}
{{- range $cluster.members }}{{ if .peer }}{{ $_ := set . "member" .peer }}{{ $_ := unset . "peer" }}{{ end }}{{ end -}}
{{- if not (and $cluster.cluster $cluster.members) }}{{ fail "clusterFile lacks `cluster` or [controllers]: they must be in this file, not in teamFiles" }}{{ end -}}
{{- toJson $cluster -}}
{{- end }}

{{- define "biplane.host" }}{{ regexReplaceAll ":[0-9]+$" . "" | trimAll "[]" }}{{ end }}
{{- define "biplane.port" }}{{ regexFind "[0-9]+$" . }}{{ end }}

{{- define "biplane.image" }}{{ .image | default (printf "biplane:%s" .root.Chart.AppVersion) }}{{ end }}

{{/* The line `controllers` of a client's file. This site's controller comes first, because it is the nearest. */}}
{{- define "biplane.controllers" -}}
{{- $near := list }}{{ $far := list -}}
{{- range $name, $member := (include "biplane.cluster" . | fromJson).members -}}
  {{- if not $member.api }}
  {{- else if hasKey $.Values.controllers $name }}{{ $near = append $near $member.api }}
  {{- else }}{{ $far = append $far $member.api }}{{ end -}}
{{- end -}}
controllers = {{ concat $near $far | toJson }}
{{- end }}

{{- define "biplane.clientFile" -}}
{{ include "biplane.controllers" . }}
ca = "/etc/biplane/ca/ca.crt"
token = "/etc/biplane/token/token"
{{ end }}

{{/*
All processes of the release, as a JSON list. Each has its values merged over the defaults, and:
  kind, name, fullname   "controller", "a", "biplane-a"
  member                 a controller's table in the cluster file
  files                  its TOML files by name
  parsed                 the settings in such a file
*/}}
{{- define "biplane.processes" -}}
{{- $cluster := include "biplane.cluster" . | fromJson -}}
{{- if and (gt (len .Values.controllers) 1) (not .Values.trial) -}}
  {{- fail "a release has one controller, because controllers in one Kubernetes cluster fail together: install one release at each site, or set trial=true" -}}
{{- end -}}
{{- $all := list }}{{ $taken := dict "check" "a Job" "apply" "a Job" -}}
{{- if .Values.examplePlanes }}{{ $taken = merge $taken (dict "east" "an example plane" "west" "an example plane") }}{{ end -}}
{{- range $kind := list "controller" "gateway" "observer" "driver" -}}
{{- range $name, $own := get $.Values (print $kind "s") -}}
  {{- $place := printf "%ss.%s" $kind $name -}}
  {{- if hasKey $taken $name }}{{ fail (printf "%s has the name of %s: choose another one" $place (get $taken $name)) }}{{ end -}}
  {{- $_ := set $taken $name $place -}}
  {{- $it := mergeOverwrite (deepCopy $.Values.defaults) (deepCopy $own) -}}
  {{- $fullname := printf "%s-%s" $.Release.Name $name -}}
  {{- if gt (len $fullname) 52 }}{{ fail (printf "%s is longer than the 52 characters of a StatefulSet's name: shorten the release or %s" $fullname $place) }}{{ end -}}
  {{- $it = merge $it (dict "kind" $kind "name" $name "fullname" $fullname) -}}
  {{- if eq $kind "controller" -}}
    {{- $member := get $cluster.members $name -}}
    {{- if not $member }}{{ fail (printf "%s is not under [controllers] of the cluster file, which has %s" $place (keys $cluster.members | sortAlpha | join ", ")) }}{{ end -}}
    {{- $host := include "biplane.host" $member.member }}{{ $service := printf "%s.%s.svc" $fullname $.Release.Namespace -}}
    {{- if and $.Values.trial (hasSuffix ".svc" $host) (ne $host $service) -}}
      {{- fail (printf "the cluster file has controller %s at %s, but its Service would be %s: use the release name and namespace that `biplane init` printed" $name $host $service) -}}
    {{- end -}}
    {{- $_ := set $it "member" $member -}}
  {{- else if and (eq $kind "observer") (not (hasKey ($cluster.observers | default dict) $name)) -}}
    {{- fail (printf "%s is not under [observers] of the cluster file" $place) -}}
  {{- end -}}
  {{- $written := include "biplane.toml" (dict "root" $ "text" $it.settings) | fromJson -}}
  {{- $files := dict -}}
  {{- range $ordinal := until (int ($it.replicas | default 1)) -}}
    {{- $text := include (print "biplane.file." $kind) (merge (dict "root" $ "cluster" $cluster "ordinal" $ordinal "written" $written) $it) -}}
    {{- $text = print $text "\n" ($it.settings | default "" | trimPrefix "\ufeff") "\n" -}}
    {{- $parsed := include "biplane.toml" (dict "root" $ "text" $text) | fromJson -}}
    {{- if $parsed.Error }}{{ fail (printf "%s.settings is not TOML, or repeats a key that the chart sets: %s" $place $parsed.Error) }}{{ end -}}
    {{- $_ := set $files (printf "%s-%s-%d.toml" $kind $fullname $ordinal) $text -}}
    {{- $_ := set $it "parsed" $parsed -}}
  {{- end -}}
  {{- if and (eq $kind "gateway") (not $it.parsed.listen) }}{{ fail (printf "%s.settings needs a [[listen]] table" $place) }}{{ end -}}
  {{- $all = append $all (set $it "files" $files) -}}
{{- end -}}
{{- end -}}
{{- if not $all }}{{ fail "the release has no process: add --values with the file that `biplane init --kubernetes` wrote for this site" }}{{ end -}}
{{- toJson $all -}}
{{- end }}

{{/*
A line for each route of a listener that the configuration lacks. It is no error, because the active configuration may come from
elsewhere. There is none if Helm cannot read a team's file.
*/}}
{{- define "biplane.routeWarnings" -}}
{{- $known := (include "biplane.cluster" . | fromJson).routes | default dict | keys }}{{ $isComplete := true -}}
{{- range .Values.teamFiles -}}
  {{- $team := include "biplane.toml" (dict "root" $ "text" .) | fromJson -}}
  {{- if $team.Error }}{{ $isComplete = false }}{{ end -}}
  {{- $known = concat $known ($team.routes | default dict | keys) -}}
{{- end -}}
{{- range $it := include "biplane.processes" . | fromJsonArray -}}
{{- if and $isComplete (eq .kind "gateway") -}}
{{- range .parsed.listen -}}
{{- range prepend (.rules | default list) . -}}
{{- if and .route (not (has .route $known)) -}}
warning: gateways.{{ $it.name }} listens for the route `{{ .route }}`, which the cluster file lacks: correct it, or add the route
{{ end }}{{ end }}{{ end }}{{ end }}{{ end -}}
{{- end }}

{{/* The following take a process, with the chart's context under `root`. */}}

{{- define "biplane.selector" -}}
app.kubernetes.io/name: biplane
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .kind }}
biplane/process: {{ .name | quote }}
{{- end }}

{{- define "biplane.labels" -}}
{{ include "biplane.selector" . }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .root.Chart.Name .root.Chart.Version | replace "+" "_" | quote }}
{{- end }}

{{- define "biplane.metadata" -}}
name: {{ .fullname }}
namespace: {{ .root.Release.Namespace | quote }}
labels: {{- include "biplane.labels" . | nindent 2 }}
{{- end }}

{{- define "biplane.tlsSecret" -}}
{{ .tlsSecret | default (printf "biplane-%s-%s" .name (empty .root.Values.certManager.issuerRef | ternary "tls" "issued")) }}
{{- end }}

{{- define "biplane.caVolume" -}}
{{- $ca := .root.Values.ca -}}
- name: ca
  {{- if $ca.configMap }}
  configMap:
    name: {{ $ca.configMap | quote }}
  {{- else }}
  secret:
    secretName: {{ $ca.secret | quote }}
  {{- end }}
    items: [{ key: {{ $ca.key | quote }}, path: ca.crt }]
{{- end }}

{{/* What every pod has: its user, and its place. */}}
{{- define "biplane.podBasics" -}}
enableServiceLinks: false
securityContext:
  {{- $context := dict }}
  {{- /* Lets a listener have a port such as 443 without a capability. It applies to IPv6 too. */}}
  {{- if eq .kind "gateway" }}{{ $_ := set $context "sysctls" (list (dict "name" "net.ipv4.ip_unprivileged_port_start" "value" "0")) }}{{ end }}
  {{- range $key, $value := .podSecurityContext }}{{ if not (kindIs "invalid" $value) }}{{ $_ := set $context $key $value }}{{ end }}{{ end }}
  {{- toYaml $context | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $ $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "biplane.containerBasics" -}}
image: {{ include "biplane.image" . | quote }}
imagePullPolicy: {{ .imagePullPolicy }}
resources: {{ toJson .resources }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}
