{{- $name := include "gofka.name" . }}
{{- $host := printf "%s-$(NODE).%s" $name (include "gofka.domain" .) }}
{{- $secret := .Values.clusterSecret | default $name | quote }}
{{- $store := .Values.tieredStorage }}
{{- $hasKeyFile := and $store.credentialsSecret (hasPrefix "gs://" $store.url) }}
{{- $applySecrets := (.Values.apply).secrets }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "gofka.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ print $name "-nodes" | quote }}
  replicas: {{ int .Values.replicas }}
  # After an outage, no pod becomes ready until a majority of the voters is running.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "gofka.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "gofka.selector" . | nindent 8 }}
        {{- range $key, $value := .Values.podLabels }}
        {{ toJson $key }}: {{ toJson $value }}
        {{- end }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "gofka.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 120
      affinity: {{ toJson .Values.affinity }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "gofka.selector" . | nindent 14 }}
        {{- if .Values.zones.enabled }}
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              {{- include "gofka.selector" . | nindent 14 }}
        {{- end }}
      containers:
        - name: gofka
          {{- include "gofka.container" . | nindent 10 }}
            - name: NODE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: GOFKA_CLUSTER_SECRET
              valueFrom:
                secretKeyRef: {name: {{ $secret }}, key: cluster.secret}
            - name: GOFKA_CLUSTER_SECRET_PREVIOUS
              valueFrom:
                secretKeyRef: {name: {{ $secret }}, key: cluster.secret.previous, optional: true}
            {{- if .Values.zones.enabled }}
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- if .Values.external.enabled }}
            - name: EXTERNAL_HOST
              value: {{ include "gofka.text" .Values.external.host }}
            - name: EXTERNAL_PORT
              value: {{ int .Values.external.port | quote }}
            - name: EXTERNAL_PORT_STEP
              value: {{ ternary 1 0 (eq .Values.external.type "NodePort") | quote }}
            {{- end }}
            {{- if and $store.credentialsSecret (not $hasKeyFile) }}
            {{- range list "access" "secret" }}
            - name: GOFKA_REMOTE_STORAGE_{{ upper . }}_KEY
              valueFrom:
                secretKeyRef: {name: {{ quote $store.credentialsSecret }}, key: {{ . }}.key}
            {{- end }}
            {{- end }}
            {{- if include "gofka.applyFile" . }}
            - name: APPLY_POD
              value: {{ include "gofka.applyPod" . | quote }}
            - name: APPLY_ADDRESS
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- end }}
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
          command:
            - bash
            - -c
            - |
              {{- include "gofka.script" (list . "connect" "users" "start") | nindent 14 }}
            - start.sh
          args:
            - --node.id=$(NODE)
            # The node's owner needs this listener, so it stays open inside the pod.
            - --addr={{ ternary "" "127.0.0.1" .Values.plaintext.enabled }}:9092
            - --tls.addr=:9094
            - --http.addr=:8080
            # On its own port, so that a network policy can tell its clients from Prometheus.
            - --registry.addr=:8081
            - --registry.addr.only=true
            - {{ printf "--raft.addr=%s:19093" $host | quote }}
            - {{ printf "--advertised.listeners=PLAINTEXT://%s:9092" $host | quote }}
            {{- $service := printf "%s.%s" $name .Release.Namespace }}
            {{- $full := include "gofka.service" . }}
            - {{ printf "--tls.names=%s,%s,%s.svc,%s" $name $service $service $full | quote }}
            {{- if gt (int .Values.replicas) 1 }}
            {{- $peers := list }}
            {{- range until 3 }}
            {{- $peers = append $peers (printf "%s:19093" (replace "$(NODE)" (toString .) $host)) }}
            {{- end }}
            # The first of them creates the cluster, unless another one already knows the cluster.
            - {{ printf "--peers=%s" (join "," $peers) | quote }}
            {{- end }}
            {{- if .Values.tls.secretName }}
            {{- $files := join ",/etc/gofka/tls/" .Values.tls.keys }}
            - {{ print "--tls.files=/etc/gofka/tls/" $files | quote }}
            {{- end }}
            {{- range $key, $value := pick $store "url" "region" "endpoint" }}
            {{- if $value }}
            - {{ include "gofka.text" (printf "--remote.storage.%s=%s" $key $value) }}
            {{- end }}
            {{- end }}
            {{- if $store.instanceRole }}
            - --remote.storage.instance.role=true
            {{- end }}
            {{- if $hasKeyFile }}
            - --remote.storage.service.account.file=/etc/gofka/store/service-account.json
            {{- end }}
            {{- range $key, $value := .Values.settings }}
            {{- /* toString would write a large number as 6.048e+08. */}}
            {{- $text := ternary $value (toJson $value) (kindIs "string" $value) }}
            - {{ include "gofka.text" (printf "--%s=%s" $key $text) }}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: tls, containerPort: 9094}
            - {name: registry, containerPort: 8081}
            - {name: http, containerPort: 8080}
            - {name: internal, containerPort: 19093}
          # A node is live while it waits for its peers or recovers its logs, however long that
          # takes, so it needs no startup probe.
          livenessProbe:
            httpGet: {path: /health/live, port: http}
            timeoutSeconds: 5
          # A node is ready once its replicas have caught up. Until then, Kubernetes does not update
          # or evict the next node.
          readinessProbe:
            httpGet: {path: /health/ready, port: http}
            {{- if gt (int .Values.replicas) 1 }}
            # Clients must know this pod's new address before the next node hands over to it.
            # minReadySeconds does not hold up an eviction, nor in Kubernetes 1.28 a Parallel set.
            initialDelaySeconds: {{ dig "dnsCacheSeconds" 60 .Values.AsMap | int }}
            {{- end }}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: volume, mountPath: /var/lib/gofka}
            {{- include "gofka.mounts" . | nindent 12 }}
            - {name: chart, mountPath: /etc/gofka/chart, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/gofka/tls, readOnly: true}
            {{- end }}
            {{- if $hasKeyFile }}
            - {name: store-key, mountPath: /etc/gofka/store, readOnly: true}
            {{- end }}
            {{- range $index, $secret := $applySecrets }}
            - name: apply-secret-{{ $index }}
              mountPath: /etc/gofka/secrets/{{ $secret }}
              readOnly: true
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "gofka.volumes" . | nindent 8 }}
        - name: chart
          configMap: {name: {{ quote $name }}}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- if $hasKeyFile }}
        - name: store-key
          secret: {secretName: {{ quote $store.credentialsSecret }}, defaultMode: 288}
        {{- end }}
        {{- range $index, $secret := $applySecrets }}
        - name: apply-secret-{{ $index }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 288, optional: true}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    # Not `data`: the claims of config/kubernetes/gofka.yaml have that name, and another layout.
    - metadata:
        name: volume
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ quote .Values.storage.size }}
