{{/* The StatefulSet's template. Any change of it restarts the pods. */}}
{{- define "quorate.pod" -}}
{{- $name := include "quorate.name" . -}}
metadata:
  labels: {{- include "quorate.labels" . | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    checksum/config: {{ include (print .Template.BasePath "/configmap.yaml") . | sha256sum | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "quorate.podSettings" . | nindent 2 }}
  # A node takes up to 30 s to hand its leaderships over.
  terminationGracePeriodSeconds: 45
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  affinity:
    podAntiAffinity:
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "quorate.selector" . | nindent 14 }}
      {{- end }}
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector:
              matchLabels: {{- include "quorate.selector" $ | nindent 16 }}
        {{- end }}
  # A new pod has a new address. If its broker led a partition before the DNS caches have dropped the old one, the
  # clients would hang. A container that restarts in its pod doesn't wait again.
  initContainers:
    - name: await-dns
      {{- include "quorate.container" . | nindent 6 }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      command: [sleep, {{ .Values.dnsCacheSeconds | int | quote }}]
  containers:
    - name: quorate
      {{- include "quorate.container" . | nindent 6 }}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      command:
        - bash
        - -ec
        - |
          id=${POD_NAME##*-} roles=broker
          host=$POD_NAME.{{ include "quorate.domain" . }}
          listeners=CLIENT://:9092,INTERNAL://:9091
          advertised=CLIENT://$host:9092,INTERNAL://$host:9091
          if ((id < {{ .Values.controllers }})); then
            roles+=,controller
            listeners+=,CONTROLLER://:9093
            advertised+=,CONTROLLER://$host:9093
          fi
          {{- with .Values.external }}
          {{- if .type }}
          hosts=({{ join " " .hosts }})
          outside=${hosts[id]:-$HOST_IP}
          if [[ $outside == *:* ]]; then outside="[$outside]"; fi
          listeners+=,EXTERNAL://:9094
          advertised+=,EXTERNAL://$outside:{{ eq .type "NodePort" | ternary (printf "$((%d + id))" (int .firstNodePort)) "9094" }}
          {{- end }}
          {{- end }}
          {{- with .Values.racks }}
          racks=({{ join " " . }})
          POD_RACK=${racks[id % {{ len . }}]}
          {{- end }}
          # Commands under `kubectl exec` read this file too.
          printf '%s\n' "$(</etc/quorate/chart/server.properties)" "node.id=$id" "process.roles=$roles" \
            {{- if or .Values.racks .Values.rackLabel }}
            "broker.rack=${POD_RACK:?the pod lacks the label that rackLabel names}" \
            {{- end }}
            "listeners=$listeners" "advertised.listeners=$advertised" >/mnt/shared/config/server.properties
          trap 'exit 0' TERM
          is_held() { grep -qx "$id" /etc/quorate/state/hold; }
          if is_held; then echo "The node stays stopped while the chart's value hold lists $id."; fi
          while is_held; do sleep 1; done
          exec quorate server --env --shutdown-linger-ms 2000
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: HOST_IP
          valueFrom: {fieldRef: {fieldPath: status.hostIP}}
        - name: CLUSTER_ID
          value: {{ include "quorate.clusterId" . | quote }}
        {{- with .Values.rackLabel }}
        - name: POD_RACK
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
        {{- end }}
        {{- if .Values.sasl.secret }}
        - {name: KAFKA_CLIENT_USERS, value: admin}
        - {name: KAFKA_CLIENT_PASSWORDS_FILE, value: /etc/quorate/sasl/admin-password}
        - {name: KAFKA_INTER_BROKER_USER, value: node}
        - {name: KAFKA_INTER_BROKER_PASSWORD_FILE, value: /etc/quorate/sasl/node-password}
        - {name: KAFKA_CONTROLLER_USER, value: node}
        - {name: KAFKA_CONTROLLER_PASSWORD_FILE, value: /etc/quorate/sasl/node-password}
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {name: internal, containerPort: 9091}
        - {name: client, containerPort: 9092}
        - {name: controller, containerPort: 9093}
        {{- if .Values.external.type }}
        - {name: external, containerPort: 9094}
        {{- end }}
        - {name: http, containerPort: 9404}
      # A new pod becomes ready only once its replicas are in sync, which paces restarts and evictions. Kubernetes
      # never repeats this probe after a success, so a partition that gets stuck later takes no pod out of service.
      # Copying a lost volume may take days, and a restart wouldn't help.
      startupProbe:
        httpGet: {path: "/health/in-sync?scope=node", port: http}
        periodSeconds: 2
        timeoutSeconds: 10
        failureThreshold: 1000000
      readinessProbe:
        httpGet: {path: /health/ready, port: http}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 3
      livenessProbe:
        httpGet: {path: /health/live, port: http}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      volumeMounts:
        - {name: data, mountPath: /var/lib/quorate}
        - {name: config, mountPath: /etc/quorate/chart, readOnly: true}
        - {name: state, mountPath: /etc/quorate/state, readOnly: true}
        - {name: pod-config, mountPath: /mnt/shared/config}
        {{- if .Values.tls.secret }}
        - {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
        {{- end }}
        {{- if .Values.sasl.secret }}
        - {name: sasl, mountPath: /etc/quorate/sasl, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: config
      configMap: {name: {{ $name }}}
    - name: state
      configMap: {name: {{ $name }}-state}
    - name: pod-config
      emptyDir: {}
    {{- with .Values.tls }}
    {{- if .secret }}
    - name: tls
      projected:
        sources:
          - secret:
              name: {{ .secret | quote }}
              items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}]
          - secret:
              name: {{ .caSecret | default .secret | quote }}
              items: [{key: ca.crt, path: ca.crt}]
    {{- end }}
    {{- end }}
    {{- with .Values.sasl.secret }}
    - name: sasl
      secret: {secretName: {{ . | quote }}}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
