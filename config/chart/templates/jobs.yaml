{{- /* A ConfigMap of a Job, up to its data. Before an upgrade, those of the release still have the old files. */}}
{{- define "biplane.jobFiles" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "biplane.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
{{- end }}

{{- /* A Job that runs as a hook. `mounts` has the sources of further volumes, by path. */}}
{{- define "biplane.job" }}
{{- $_ := merge . (dict "kind" "job" "fullname" (printf "%s-%s" .root.Release.Name .name)) }}
{{- if .root.Values.teamFiles }}
  {{- $name := print .fullname ".cluster" }}
  {{- $_ := set .mounts "/etc/biplane/cluster" (dict "configMap" (dict "name" $name)) }}
  {{- include "biplane.jobFiles" (dict "fullname" $name "name" .name "kind" .kind "hook" .hook "root" .root) }}
  {{- include "biplane.clusterDirectory" .root | nindent 2 }}
{{- end }}
{{- include "biplane.jobFiles" . }}
  {{- /* Its credentials are not where the processes have theirs, or the check would warn that their keys are missing. */}}
  client.toml: {{ include "biplane.clientFile" .root | replace "/etc/biplane/" "/etc/biplane/job/" | toJson }}
  {{- if not .root.Values.teamFiles }}
  cluster.toml: {{ include "biplane.clusterFile" .root | toJson }}
  {{- end }}
  {{- range $name, $text := .files }}
  {{ $name }}: {{ toJson $text }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "biplane.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: {{ .retries }}
  # Keeps the log for a day.
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- merge (include "biplane.selector" . | fromYaml) .podLabels | toYaml | nindent 8 }}
      annotations: {{ toJson .podAnnotations }}
    spec:
      {{- include "biplane.podBasics" . | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: biplane
          {{- include "biplane.containerBasics" . | nindent 10 }}
          command: {{ toJson .run }}
          workingDir: /etc/biplane/config
          env:
            - { name: BIPLANE_DIR, value: /etc/biplane/config }
            {{- range $name, $value := .variables }}
            - { name: {{ $name }}, value: {{ quote $value }} }
            {{- end }}
          volumeMounts:
            - { name: config, mountPath: /etc/biplane/config, readOnly: true }
            - { name: ca, mountPath: /etc/biplane/job/ca, readOnly: true }
            - { name: token, mountPath: /etc/biplane/job/token, readOnly: true }
            {{- range $index, $path := keys .mounts | sortAlpha }}
            - { name: more-{{ $index }}, mountPath: {{ $path }}, readOnly: true }
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ .fullname }} } }
        - { name: token, secret: { secretName: {{ quote .tokenSecret }}, defaultMode: {{ 0440 }} } }
        {{- include "biplane.caVolume" . | nindent 8 }}
        {{- range $index, $path := keys .mounts | sortAlpha }}
        - {{ merge (dict "name" (printf "more-%d" $index)) (get $.mounts $path) | toJson }}
        {{- end }}
{{- end }}

{{- $members := (include "biplane.cluster" . | fromJson).members | default dict | keys | sortAlpha }}
{{- $processes := include "biplane.processes" . | fromJsonArray }}
{{- /* The Jobs run the new program of the first process, which is the controller if the release has one. */}}
{{- $first := set (first $processes | default dict) "root" $ }}
{{- $shared := merge (pick $first "image" "imagePullSecrets") (deepCopy .Values.defaults) }}
{{- $cluster := include "biplane.clusterPath" . }}

{{- with .Values.upgradeCheck }}
{{- if and .enabled $processes }}
  {{- $files := dict }}
  {{- /* With the processes' Secrets and programs, a warning about a missing file is true. */}}
  {{- $mounts := dict "/etc/biplane/installed" (dict "configMap" (dict "name" $first.fullname "optional" true)) }}
  {{- range reverse $processes }}
    {{- $files = merge $files .files }}
    {{- range .secrets }}{{ $_ := set $mounts (print "/etc/biplane/mounts/" .) (dict "secret" (dict "secretName" . "optional" true "defaultMode" 0440)) }}{{ end }}
    {{- with .checkSecret }}{{ $_ := set $mounts "/etc/biplane/secrets" (dict "secret" (dict "secretName" . "optional" true "defaultMode" 0440)) }}{{ end }}
    {{- with .programs }}{{ $_ := set $mounts "/usr/lib/biplane/programs" (dict "configMap" (dict "name" . "optional" true "defaultMode" 0555)) }}{{ end }}
  {{- end }}
  {{- $variables := dict }}
  {{- $digest := include "biplane.podDigest" $first }}
  {{- $installed := lookup "apps/v1" "StatefulSet" $.Release.Namespace $first.fullname | dig "metadata" "annotations" "biplane/pod" "" }}
  {{- if or (eq $digest "stopped") (has $installed (list $digest "stopped")) }}
    {{- $_ := set $variables "FILES_ONLY" "yes" }}
  {{- else }}
    {{- /* Without access to the cluster, as in `helm template`, the Job compares the digests. */}}
    {{- if not $installed }}{{ $_ := set $variables "NEW_POD" $digest }}{{ end }}
    {{- if and (eq $first.kind "controller") (not $.Values.trial) }}
      {{- $variables = merge $variables (dict "RESTART" $first.name "TURNS" (len $members) "TURN_SECONDS" (int .turnSeconds)) }}
      {{- range $turn, $name := $members }}{{ if eq $name $first.name }}{{ $_ := set $variables "TURN" $turn }}{{ end }}{{ end }}
    {{- end }}
  {{- end }}
  {{- $run := concat (list "sh" "check-upgrade" $cluster) (keys $files | sortAlpha) }}
  {{- $_ := set $files "check-upgrade" ($.Files.Get "files/check-upgrade" | replace "\r" "") }}
  {{- with include "biplane.routeWarnings" $ }}{{ $_ := set $files "route-warnings" . }}{{ end }}
  {{- $job := dict "name" "check" "hook" "pre-upgrade" "retries" 0 "run" $run "files" $files "variables" $variables "mounts" $mounts "tokenSecret" .tokenSecret }}
  {{- include "biplane.job" (set (merge $job $shared) "root" $) }}
{{- end }}
{{- end }}

{{- with .Values.applyConfig }}
{{- if and .enabled (not $.Values.maintenance) }}
  {{- $run := list "biplane" "config" "apply" $cluster "--reason" (printf "Helm release %s/%s" $.Release.Namespace $.Release.Name) }}
  {{- if kindIs "slice" .allowRemovals }}
    {{- $run = append $run "--no-removals" }}
    {{- range .allowRemovals }}{{ $run = concat $run (list "--allow-removal" .) }}{{ end }}
  {{- else if not .allowRemovals }}
    {{- $run = append $run "--no-removals" }}
  {{- else }}
    {{- $run = append $run "--yes" }}
  {{- end }}
  {{- /* It is repeated, because the upgrade may be restarting the leader. */}}
  {{- $job := dict "name" "apply" "hook" "post-upgrade" "retries" 3 "run" $run "mounts" dict "tokenSecret" .tokenSecret }}
  {{- include "biplane.job" (set (merge $job $shared) "root" $) }}
{{- end }}
{{- end }}
