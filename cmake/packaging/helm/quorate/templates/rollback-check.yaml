{{- $name := include "quorate.name" . }}
# A rollback renders no template, so this job takes the place of the upgrade's checks. `--no-hooks` skips it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-rollback
  labels: {{- include "quorate.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 3600
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      # The services and the disruption budget must not select this pod.
      labels:
        app.kubernetes.io/name: quorate-rollback
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
    spec:
      {{- include "quorate.podSettings" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "quorate.container" . | nindent 10 }}
          resources: {limits: {cpu: 100m, memory: 64Mi}}
          env:
            - {name: IDENTITY, value: {{ include "quorate.identity" . | quote }}}
            - {name: STORAGE, value: {{ toJson .Values.storage | quote }}}
            - {name: HOLD, value: {{ join "\n" .Values.hold | quote }}}
            {{- with .Values.sasl.secret }}
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: node-password, optional: true}}
            - name: RUNNING_DIGEST
              valueFrom: {secretKeyRef: {name: {{ $name }}-state, key: node-password-digest, optional: true}}
            {{- end }}
            {{- range list "identity" "replicas" "storage" "hold" }}
            - name: RUNNING_{{ upper . }}
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: {{ . }}, optional: true}}
            {{- end }}
          command:
            - bash
            - -ec
            - |
              refuse() { echo "This rollback would $1." && exit 1; }
              [[ ${RUNNING_IDENTITY:-$IDENTITY} == "$IDENTITY" ]] ||
                refuse "break the cluster: '$RUNNING_IDENTITY' would become '$IDENTITY'"
              [[ -z $RUNNING_DIGEST || $(printf %s "$PASSWORD" | tr -d '\r\n' | sha256sum) == "$RUNNING_DIGEST "* ]] ||
                refuse "break the cluster: its secret lacks the running pods' node-password"
              [[ ${RUNNING_STORAGE:-$STORAGE} == "$STORAGE" ]] ||
                refuse "fail half-way: Kubernetes can't change the storage from $RUNNING_STORAGE to $STORAGE. Upgrade to the old settings instead"
              [[ -z $HOLD || $HOLD == "$RUNNING_HOLD" ]] || refuse "hold pods again: choose a revision without hold"
              passes() {
                timeout 10 bash -c 'exec 3<>"/dev/tcp/$0/9404" &&
                  printf "GET /health/$1 HTTP/1.1\r\n\r\n" >&3 && read -r _ code _ <&3 && [[ $code == 200 ]]' \
                  "{{ $name }}-$1.{{ include "quorate.domain" . }}" "$2" 2>/dev/null
              }
              # The rollback removes the pods beyond its own number.
              for ((id = {{ .Values.replicas }}; id < RUNNING_REPLICAS; ++id)); do
                if passes $id live; then refuse "remove the running broker $id: decommission it, and lower replicas first"; fi
              done
              last=$((${RUNNING_REPLICAS:={{ .Values.replicas }}} < {{ .Values.replicas }} ? RUNNING_REPLICAS - 1 : {{ .Values.replicas }} - 1))
              while sleep 1; do
                down=
                for ((id = 0; id <= last; ++id)); do passes $id 'in-sync?scope=node' || down+=" $id"; done
                if [[ $down != "${before-unknown}" ]]; then
                  echo "Pods that aren't in sync:${down:- none}"
                  before=$down since=$SECONDS
                fi
                # All pods also run between two steps of a rolling restart.
                if [[ -z $down ]] && ((SECONDS - since > {{ add .Values.minReadySeconds 10 }})); then exit 0; fi
                # A bad upgrade halts at the last pod, and the rollback replaces that one first.
                if [[ $down == " $last" ]] && ((SECONDS - since > {{ add .Values.dnsCacheSeconds 60 }})); then exit 0; fi
              done
