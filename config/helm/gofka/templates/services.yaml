# DNS names for the nodes, which must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "gofka.metadata" (list . "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "gofka.selector" . | nindent 4 }}
  # A service mesh encrypts only the ports that a headless Service declares.
  ports:
    - {name: tcp-kafka, port: 9092, targetPort: kafka}
    - {name: tcp-tls, port: 9094, targetPort: tls}
    - {name: tcp-registry, port: 8081, targetPort: registry}
    - {name: tcp-http, port: 8080, targetPort: http}
    - {name: tcp-internal, port: 19093, targetPort: internal}
    {{- if include "gofka.applyFile" . }}
    - {name: tcp-apply, port: 8082}
    {{- end }}
---
# Clients bootstrap here, and then connect to each node by its own name.
apiVersion: v1
kind: Service
metadata:
  {{- include "gofka.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "gofka.selector" . | nindent 4 }}
  ports:
    {{- if .Values.plaintext.enabled }}
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- end }}
    - {name: tls, port: 9094, targetPort: tls}
    - {name: registry, port: 8081, targetPort: registry}
{{- $external := .Values.external }}
{{- range $node := until (ternary (int .Values.replicas) 0 $external.enabled) }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "gofka.metadata" (list $ (printf "-%d-external" $node)) | nindent 2 }}
  annotations: {{ toJson $external.annotations | replace "{node}" (toString $node) }}
spec:
  type: {{ quote $external.type }}
  # A node can lead partitions before all of its replicas have caught up.
  publishNotReadyAddresses: true
  {{- with $external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "gofka.selector" $ | nindent 4 }}
    apps.kubernetes.io/pod-index: {{ quote $node }}
  ports:
    - name: tls
      targetPort: tls
      {{- if eq $external.type "NodePort" }}
      port: 9094
      nodePort: {{ add $external.port $node }}
      {{- else }}
      port: {{ int $external.port }}
      {{- end }}
{{- end }}
