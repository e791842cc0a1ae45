{{/* A StatefulSet's name may have 52 characters, and a pod's own service adds up to 13. */}}
{{- define "quorate.name" -}}
{{- $name := ternary .Release.Name (printf "%s-quorate" .Release.Name) (contains "quorate" .Release.Name) -}}
{{ .Values.fullnameOverride | default $name | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "quorate.selector" -}}
app.kubernetes.io/name: quorate
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "quorate.domain" -}}
{{ include "quorate.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "quorate.protocol" -}}
{{ if .Values.sasl.secret }}SASL_{{ end }}{{ if .Values.tls.secret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "quorate.clusterId" -}}
{{ .Values.clusterId | default (printf "%s-%s" .Release.Namespace (include "quorate.name" .)) }}
{{- end }}

{{- define "quorate.voters" -}}
{{ range until (int .Values.controllers) }}{{ if . }},{{ end }}{{ . }}@{{ include "quorate.name" $ }}-{{ . }}.{{ include "quorate.domain" $ }}:9093{{ end }}
{{- end }}

{{/* Pods that differ in this can't form a cluster. */}}
{{- define "quorate.identity" -}}
{{ include "quorate.clusterId" . }} {{ include "quorate.protocol" . }} {{ include "quorate.voters" . }}
{{- end }}

{{/* What the nodes' pods share with that of the rollback's check. */}}
{{- define "quorate.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Refuses the combinations of values that the schema can't express. */}}
{{- define "quorate.check" -}}
{{- if gt (int .Values.controllers) (int .Values.replicas) }}
{{- fail "controllers must not exceed replicas" }}
{{- end }}
{{- if and (not .Values.tls.secret) (or .Values.tls.caSecret (ne .Values.tls.clientAuth "none")) }}
{{- fail "tls.caSecret and tls.clientAuth need tls.secret" }}
{{- end }}
{{- range $label, $_ := .Values.podLabels }}
{{- if hasKey (include "quorate.labels" $ | fromYaml) $label }}
{{- fail (printf "the chart sets %s itself: remove it from podLabels" $label) }}
{{- end }}
{{- end }}
{{- if gt (list .Values.racks .Values.rackLabel (get .Values.config "broker.rack") | compact | len) 1 }}
{{- fail "set only one of racks, rackLabel and config's broker.rack" }}
{{- end }}
{{- with .Values.external }}
{{- if and (or .hosts (eq .type "LoadBalancer")) (lt (len .hosts) (int $.Values.replicas)) }}
{{- fail "external.hosts needs a name or an address for each pod" }}
{{- end }}
{{- if and (eq .type "NodePort") (gt (add .firstNodePort $.Values.replicas) 65536) }}
{{- fail "external.firstNodePort leaves no port for the last pod" }}
{{- end }}
{{- end }}
{{- end }}
