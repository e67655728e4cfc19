{{- /* A Service of a process: takes `process`, `suffix`, the `values` of the Service, and its `ports`. */}}
{{- define "biplane.service" }}
{{- $it := .process }}
{{- $type := .values.type | default ($it.root.Values.trial | ternary "ClusterIP" "LoadBalancer") }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $it.fullname }}{{ .suffix }}
  namespace: {{ $it.root.Release.Namespace | quote }}
  labels: {{- merge (include "biplane.labels" $it | fromYaml) (.values.labels | default dict) | toYaml | nindent 4 }}
  {{- with .values.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ $type }}
  selector: {{- include "biplane.selector" $it | nindent 4 }}
  {{- range $port := .ports }}
    {{- /* Others reach a controller at the port of the cluster file, so that is the node's port if it can be one. */}}
    {{- $own := and (eq $type "NodePort") (eq $it.kind "controller") (ge .port 30000) (le .port 32767) | ternary .port 0 }}
    {{- with get ($.values.nodePorts | default dict) (toString .port) | default $own }}{{ $_ := set $port "nodePort" (int .) }}{{ end }}
  {{- end }}
  ports: {{ toJson .ports }}
  {{- if eq $it.kind "controller" }}
  # Without a quorum no controller is ready. They must still reach each other, and DNS and the console must still answer.
  publishNotReadyAddresses: true
  {{- end }}
  {{- if or (ne $type "ClusterIP") .values.externalIPs }}
  # Local keeps the client's address, which shifts and rate limits use.
  externalTrafficPolicy: {{ .values.externalTrafficPolicy | default "Local" }}
  {{- end }}
  {{- with pick .values "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" "clusterIP" "externalIPs" "ipFamilies" "ipFamilyPolicy" }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* Gives each pod a name, POD.RELEASE, for ports that no other Service has: those of metrics and of [pull]. */}}
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: biplane
    app.kubernetes.io/instance: {{ .Release.Name | quote }}

{{- range $it := include "biplane.processes" . | fromJsonArray }}
{{- $_ := set $it "root" $ }}
{{- $ports := list }}
{{- if eq .kind "controller" }}
  {{- range $name := list "member" "api" }}
    {{- with get $it.member $name }}
      {{- $ports = append $ports (dict "name" $name "protocol" "TCP" "port" (include "biplane.port" . | int) "targetPort" $name) }}
    {{- end }}
  {{- end }}
  {{- with .member.dns }}
    {{- $port := include "biplane.port" . | int }}
    {{- $dns := list (dict "name" "dns-udp" "protocol" "UDP" "port" $port "targetPort" "dns-udp") (dict "name" "dns-tcp" "protocol" "TCP" "port" $port "targetPort" "dns-tcp") }}
    {{- if $it.dnsService }}
      {{- include "biplane.service" (dict "process" $it "suffix" "-dns" "values" $it.dnsService "ports" $dns) }}
    {{- else }}
      {{- $ports = concat $ports $dns }}
    {{- end }}
  {{- end }}
{{- else if eq .kind "gateway" }}
  {{- range .parsed.listen }}
    {{- $address := .address | default "" }}
    {{- if not (has (include "biplane.host" $address) (list "0.0.0.0" "::")) }}
      {{- fail (printf "gateways.%s listens on %q, which its Service cannot reach: write [::]:PORT" $it.name $address) }}
    {{- end }}
    {{- $port := include "biplane.port" $address | int }}
    {{- $ports = append $ports (dict "name" (printf "tcp-%d" $port) "protocol" "TCP" "port" $port) | uniq }}
  {{- end }}
{{- end }}
{{- if $ports }}
  {{- include "biplane.service" (dict "process" $it "suffix" "" "values" (.service | default dict) "ports" $ports) }}
{{- end }}
{{- end }}
