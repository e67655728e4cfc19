{{- if .Values.teamFiles }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}.cluster
  namespace: {{ .Release.Namespace | quote }}
data: {{- include "biplane.clusterDirectory" . | nindent 2 }}
{{- end }}
{{- range include "biplane.processes" . | fromJsonArray }}
{{- $_ := set . "root" $ }}
{{- $digest := include "biplane.podDigest" . }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "biplane.metadata" . | nindent 2 }}
data:
  {{- toYaml .files | nindent 2 }}
  # The next upgrade's check reads this if Helm cannot read the StatefulSet.
  pod: {{ quote $digest }}
  {{- if and (has .kind (list "controller" "observer")) (not $.Values.teamFiles) }}
  cluster.toml: {{ include "biplane.clusterFile" $ | toJson }}
  {{- end }}
  {{- if eq .kind "controller" }}
  birth: {{ $.Files.Get "files/birth" | replace "\r" "" | toJson }}
  {{- if $.Values.trial }}
  client.toml: {{ include "biplane.clientFile" $ | toJson }}
  {{- end }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "biplane.metadata" . | nindent 2 }}
  annotations:
    # Tells the next upgrade whether it restarts the pod.
    biplane/pod: {{ quote $digest }}
spec:
  replicas: {{ int (.replicas | default 1) }}
  serviceName: {{ $.Release.Name }}
  # A pod that is not ready, as without a quorum, must not hold up its own repair.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "biplane.selector" . | nindent 6 }}
  template: {{- include "biplane.pod" . | nindent 4 }}
  # The claims outlive the release.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .storage.size | default (eq .kind "controller" | ternary "2Gi" "1Gi") | quote }}
{{- if gt (int (.replicas | default 1)) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "biplane.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "biplane.selector" . | nindent 6 }}
{{- end }}
{{- end }}
{{- if gt (len .Values.controllers) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: biplane
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
      app.kubernetes.io/component: controller
{{- end }}
