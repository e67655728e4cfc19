{{- if .Values.certManager.issuerRef }}
{{- $cluster := (include "biplane.cluster" . | fromJson).cluster }}
{{- range include "biplane.processes" . | fromJsonArray }}
{{- if has .kind (list "controller" "observer") }}
{{- $_ := set . "root" $ }}
{{- $names := list (printf "%s.observer.%s.biplane" .name $cluster) }}
{{- $addresses := list }}
{{- if eq .kind "controller" }}
  {{- $names = list (printf "%s.%s.biplane" .name $cluster) .name }}
  {{- range compact (list .member.api .member.member) }}
    {{- $host := include "biplane.host" . }}
    {{- if regexMatch "^[0-9.]+$|:" $host }}{{ $addresses = append $addresses $host }}{{ else }}{{ $names = append $names (trimSuffix "." $host) }}{{ end }}
  {{- end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "biplane.metadata" . | nindent 2 }}
spec:
  # Its ca.crt is not used: it has one authority, and a rotation needs two.
  secretName: {{ include "biplane.tlsSecret" . | quote }}
  issuerRef: {{ toJson $.Values.certManager.issuerRef }}
  duration: {{ $.Values.certManager.duration | quote }}
  {{- /* Issuers such as Vault and Venafi demand a common name, which has at most 64 characters. */}}
  {{- if le (len (first $names)) 64 }}
  commonName: {{ first $names | quote }}
  {{- end }}
  dnsNames: {{ uniq $names | toJson }}
  {{- with $addresses }}
  ipAddresses: {{ uniq . | toJson }}
  {{- end }}
  usages: [digital signature, client auth{{ if eq .kind "controller" }}, server auth{{ end }}]
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
{{- end }}
{{- end }}
{{- end }}
