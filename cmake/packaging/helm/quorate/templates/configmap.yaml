{{- $name := include "quorate.name" . }}
{{- $protocol := include "quorate.protocol" . }}

{{- /* The chart's own keys. The empty ones differ between pods, so the start script sets them. */}}
{{- $own := dict "node.id" "" "process.roles" "" "listeners" "" "advertised.listeners" ""
  "controller.quorum.voters" (include "quorate.voters" .)
  "controller.listener.names" "CONTROLLER"
  "inter.broker.listener.name" "INTERNAL"
  "listener.security.protocol.map" (printf "CLIENT:%[1]s,EXTERNAL:%[1]s,INTERNAL:%[1]s,CONTROLLER:%[1]s" $protocol)
  "quorate.http.listener" ":9404"
  "log.dirs" "/var/lib/quorate" }}
{{- $copies := min 3 .Values.replicas }}
{{- $defaults := dict "transaction.state.log.min.isr" (max 1 (sub $copies 1))
  "initial.broker.registration.timeout.ms" 2147483647 }}

{{- if .Values.tls.secret }}
{{- $own = merge $own (dict "ssl.key.location" "/etc/quorate/tls/tls.key"
  "ssl.certificate.location" "/etc/quorate/tls/tls.crt"
  "ssl.truststore.location" "/etc/quorate/tls/ca.crt"
  "listener.name.internal.ssl.client.auth" "required"
  "listener.name.controller.ssl.client.auth" "required"
  "listener.name.client.ssl.client.auth" .Values.tls.clientAuth) }}
{{- if .Values.external.type }}
{{- $_ := set $own "listener.name.external.ssl.client.auth" .Values.tls.clientAuth }}
{{- end }}
{{- end }}

{{- /* A SCRAM credential would keep its first password, so the secret's users log in only with PLAIN. */}}
{{- if .Values.sasl.secret }}
{{- $own = merge $own (dict "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
  "sasl.mechanism.inter.broker.protocol" "PLAIN"
  "sasl.mechanism.controller.protocol" "PLAIN"
  "quorate.sasl.scram.excluded.users" "admin,node") }}
{{- end }}

{{- /* A variable wins over the file, but not over a listener's own key. */}}
{{- range .Values.extraEnv }}
{{- if regexMatch "^KAFKA_|^CLUSTER_ID$" .name }}
{{- $key := regexReplaceAll "^KAFKA_(CFG_|KRAFT_)?|_FILE$" .name "" | lower | replace "_" "." }}
{{- if or (eq $key "cluster.id") (hasKey $own $key) (hasKey $own (print "listener.name.client." ($key | replace "tls." "ssl.")))
  (and $.Values.sasl.secret (regexMatch "^(super|client|inter.broker|controller).(user|password)s?$" $key)) }}
{{- fail (printf "the chart decides %s itself: remove it from extraEnv, and see the values config, tls and sasl" .name) }}
{{- end }}
{{- end }}
{{- end }}

{{- $keys := merge (dict) $defaults $own }}
{{- range $key, $value := .Values.config }}
{{- if hasKey $own $key }}
{{- fail (printf "the chart sets %s itself: remove it from config" $key) }}
{{- end }}
{{- if hasKey $own (print "listener.name.client." $key) }}
{{- fail (printf "the chart sets %s for each listener: remove it from config, and see the tls values" $key) }}
{{- end }}
{{- /* toJson keeps a large number from becoming 1e+06. */}}
{{- $_ := set $keys $key (kindIs "string" $value | ternary $value (toJson $value)) }}
{{- end }}
{{- if .Values.sasl.secret }}
{{- $_ := set $keys "super.users" (list "User:admin" "User:node" (get $keys "super.users") | compact | join ";") }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "quorate.labels" . | nindent 4 }}
data:
  server.properties: |
    {{- range $key, $value := $keys }}
    {{- if or (toString $value) (not (hasKey $own $key)) }}
    {{ $key }}={{ toString $value | replace "\\" "\\\\" | replace "\n" "\\n" }}
    {{- end }}
    {{- end }}
