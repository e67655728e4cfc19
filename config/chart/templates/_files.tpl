{{/* The lines that the chart sets in each process's file. They have no table, so that `settings` can follow with any key.
`written` has the keys of `settings`. The address [::] includes IPv4. */}}

{{- define "biplane.file.controller" -}}
controller = {{ quote .name }}
tokens = "/etc/biplane/tokens/tokens"
peer_listen = "[::]:7410"
{{- if .member.api }}
api_listen = "[::]:7400"
{{- end }}
{{- if .member.dns }}
dns_listen = "[::]:5353"
{{- end }}
{{- with .backup }}
backup = { directory = "/var/backups/biplane"{{ with .interval }}, interval = {{ quote . }}{{ end }}{{ with .keep }}, keep = {{ int . }}{{ end }} }
{{- end }}
{{ include "biplane.file.voter" . }}
{{- end }}

{{- define "biplane.file.observer" -}}
observer = {{ quote .name }}
{{ include "biplane.file.voter" . }}
{{- end }}

{{- define "biplane.file.voter" -}}
cluster = "{{ include "biplane.clusterPath" .root }}"
data_dir = "/var/lib/biplane"
ca = "/etc/biplane/ca/ca.crt"
certificate = "/etc/biplane/tls/tls.crt"
key = "/etc/biplane/tls/tls.key"
{{- if and .programs (not (hasKey .written "exec")) }}
exec = ["/usr/lib/biplane/programs"]
{{- end }}
{{- end }}

{{- define "biplane.file.gateway" -}}
name = "{{ .name }}-{{ .ordinal }}"
admin = "[::]:7460"
data_dir = "/var/lib/biplane"
{{ include "biplane.clientFile" .root }}
{{- end }}

{{- define "biplane.file.driver" -}}
name = {{ quote .name }}
{{- if not (hasKey .written "owner") }}
owner = {{ quote .cluster.cluster }}
{{- end }}
admin = "[::]:7465"
data_dir = "/var/lib/biplane"
{{ include "biplane.clientFile" .root }}
{{- end }}
