{{- if .Values.podMonitor.enabled }}
{{- /* The alerts and dashboards expect one job per cluster, whose name begins with gofka. */}}
{{- $job := printf "%s/%s/%s" (include "gofka.application" .) .Release.Namespace .Release.Name }}
{{- $endpoint := deepCopy .Values.podMonitor.endpoint }}
{{- $own := list (dict "action" "replace" "targetLabel" "job" "replacement" $job) }}
{{- $_ := set $endpoint "relabelings" (concat $own ($endpoint.relabelings | default list)) }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "gofka.metadata" (list . "") | nindent 2 }}
    {{- range $key, $value := .Values.podMonitor.labels }}
    {{ toJson $key }}: {{ toJson $value }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "gofka.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - {{ merge (dict "port" "http" "path" "/metrics") $endpoint | toJson }}
{{- end }}
