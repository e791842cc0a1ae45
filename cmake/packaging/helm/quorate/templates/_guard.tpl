{{/* Compares an upgrade with the running cluster. `lookup` finds nothing under `helm template`, so all checks pass there. */}}

{{/* Takes the root, a secret's name and a key. Yields nothing if either is missing. */}}
{{- define "quorate.secretValue" -}}
{{ lookup "v1" "Secret" (first .).Release.Namespace (index . 1) | dig "data" (last .) "" | b64dec }}
{{- end }}

{{/* Takes the root and a secret's name. A node drops a password's line ends. */}}
{{- define "quorate.passwordDigest" -}}
{{ with include "quorate.secretValue" (append . "node-password") }}{{ trimAll "\r\n" . | sha256sum }}{{ end }}
{{- end }}

{{/* Takes the root and a running pod's spec. Yields a line for each change that parts new pods from that one. */}}
{{- define "quorate.breaks" -}}
{{- $root := first . }}
{{- $pod := last . }}
{{- $values := $root.Values }}
{{- $name := include "quorate.name" $root }}
{{- range $pod.containers }}
  {{- range .env }}
    {{- if and (eq .name "CLUSTER_ID") (ne (toString .value) (include "quorate.clusterId" $root)) }}
* clusterId must stay {{ .value }}.
    {{- end }}
  {{- end }}
{{- end }}
{{- with lookup "v1" "ConfigMap" $root.Release.Namespace $name | dig "data" "server.properties" "" }}
  {{- $voters := regexFind "(?m)^controller.quorum.voters=.*" . | trimPrefix "controller.quorum.voters=" }}
  {{- if ne $voters (include "quorate.voters" $root) }}
* controllers and clusterDomain must stay as they are: the voters are {{ $voters }}.
  {{- end }}
  {{- if not (contains (printf ",INTERNAL:%s," (include "quorate.protocol" $root)) .) }}
* Turning tls.secret or sasl.secret on or off needs a restart of all pods at once.
  {{- end }}
{{- end }}
{{- range $pod.volumes }}
  {{- if and (eq .name "sasl") $values.sasl.secret }}
    {{- $old := include "quorate.secretValue" (list $root (print $name "-state") "node-password-digest")
      | default (include "quorate.passwordDigest" (list $root .secret.secretName)) }}
    {{- if and $old (ne $old (include "quorate.passwordDigest" (list $root $values.sasl.secret))) }}
* The secret {{ $values.sasl.secret }} lacks the running pods' node-password. A new one needs a restart of all pods at once.
    {{- end }}
  {{- else if and (eq .name "tls") $values.tls.secret }}
    {{- $secret := $values.tls.caSecret | default $values.tls.secret }}
    {{- $old := include "quorate.secretValue" (list $root (last .projected.sources).secret.name "ca.crt") | nospace }}
    {{- $new := include "quorate.secretValue" (list $root $secret "ca.crt") | nospace }}
    {{- $is_shared := or (not $old) (eq $old $new) }}
    {{- range regexFindAll "BEGINCERTIFICATE-+[^-]+-" $old -1 }}
      {{- $is_shared = or $is_shared (contains . $new) }}
    {{- end }}
    {{- if not $is_shared }}
* The secret {{ $secret }} has none of the running pods' authorities in its ca.crt. Trust both for a while: see tls.caSecret.
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
Takes the root, the number of pods and their StatefulSet, if any. Yields a line for each pod that is down, or is about to be.
After a change of the template, Kubernetes stops the last pod at once, without a look at the others.
*/}}
{{- define "quorate.unsettled" -}}
{{- $root := first . }}
{{- $set := last . }}
{{- range until (index . 1) }}
  {{- $name := printf "%s-%d" (include "quorate.name" $root) . }}
  {{- $pod := lookup "v1" "Pod" $root.Release.Namespace $name }}
  {{- $is_ready := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- $is_ready = or $is_ready (and (eq .type "Ready") (eq .status "True")) }}
  {{- end }}
  {{- if or (not $is_ready) (dig "metadata" "deletionTimestamp" "" $pod) }}
* {{ $name }} isn't ready.
  {{- else if and $set (or (ne (int $set.status.observedGeneration) (int $set.metadata.generation))
    (ne (get $pod.metadata.labels "controller-revision-hash") (get $set.status "updateRevision"))) }}
* {{ $name }} awaits its restart.
  {{- end }}
{{- end }}
{{- end }}

{{/* An override names its revision, so that it ends by itself in a file of values or with --reuse-values. */}}
{{- define "quorate.guard" -}}
{{- $name := include "quorate.name" . }}
{{- $revision := .Release.Revision }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $kubectl := print "kubectl -n " .Release.Namespace }}
{{- $breaks := "" }}
{{- /* The pods run without their StatefulSet while the volumes grow. */}}
{{- $state := lookup "v1" "ConfigMap" .Release.Namespace (print $name "-state") | dig "data" dict }}
{{- $replicas := $set | dig "spec" "replicas" ($state.replicas | default .Values.replicas) | int }}
{{- $running := $set | dig "spec" "template" dict }}
{{- range until $replicas }}
  {{- $running = or $running (lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .)) }}
{{- end }}
{{- with $running.spec }}
  {{- $breaks = include "quorate.breaks" (list $ .) }}
  {{- if lt (int $.Values.replicas) $replicas }}
    {{- $breaks = printf "%s\n* replicas must stay %d, unless the brokers from %d on are decommissioned: they stop at once." $breaks $replicas (int $.Values.replicas) }}
  {{- end }}
{{- else }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- if deepEqual .spec.selector.matchLabels (include "quorate.selector" $ | fromYaml) }}
      {{- $breaks = printf "\n* fullnameOverride must stay %s: pods with new names get empty volumes." .metadata.name }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and .Release.IsUpgrade $breaks (ne (int .Values.forceChange) $revision) }}
  {{- fail (printf "this upgrade would break the cluster:%s\nTo apply it all the same, add --set forceChange=%d" $breaks $revision) }}
{{- end }}
{{- if ne (dig "metadata" "annotations" "quorate/storage-size" .Values.storage.size $set) .Values.storage.size }}
  {{- fail (printf "Kubernetes can't change storage.size in place. Grow each pod's claim, run `%s delete statefulset %s --cascade=orphan`, and repeat this upgrade" $kubectl $name) }}
{{- end }}
{{- range dig "spec" "volumeClaimTemplates" list $set }}
  {{- if ne (get .spec "storageClassName") ($.Values.storage.className | default "") }}
    {{- fail (printf "Kubernetes can't change storage.className in place. To use it for new claims, run `%s delete statefulset %s --cascade=orphan`, and repeat this upgrade" $kubectl $name) }}
  {{- end }}
{{- end }}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/pod" (get $state "pod") $set) (include "quorate.pod" . | sha256sum) }}
{{- if and .Release.IsUpgrade $running $restarts (ne (int .Values.forceRestart) $revision) }}
  {{- with include "quorate.unsettled" (list . $replicas $set) }}
    {{- $remedy := empty $set | ternary "Change only the storage first" (printf "Wait for `%s rollout status statefulset/%s`" $kubectl $name) }}
    {{- fail (printf "this upgrade could stop a second pod:%s\n%s. If this upgrade is the repair, add --set forceRestart=%d" . $remedy $revision) }}
  {{- end }}
{{- end }}
{{- end }}
