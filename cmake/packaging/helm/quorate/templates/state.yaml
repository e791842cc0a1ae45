# What the pods and the checks of later revisions read. A change here restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "quorate.name" . }}-state
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  hold: {{ join "\n" .Values.hold | quote }}
  replicas: {{ .Values.replicas | quote }}
  identity: {{ include "quorate.identity" . | quote }}
  storage: {{ toJson .Values.storage | quote }}
  pod: {{ include "quorate.pod" . | sha256sum | quote }}
{{- with .Values.sasl.secret }}
---
# The digest of the password with which the pods have started.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "quorate.name" $ }}-state
  labels: {{- include "quorate.labels" $ | nindent 4 }}
data:
  node-password-digest: {{ include "quorate.passwordDigest" (list $ .) | b64enc | quote }}
{{- end }}
