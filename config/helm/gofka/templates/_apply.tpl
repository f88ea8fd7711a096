{{/* The text of apply.file, without final newlines, which bash would drop. */}}
{{- define "gofka.applyFile" -}}
{{- regexReplaceAll "[\r\n]+$" ((.Values.apply).file | default "") "" -}}
{{- end }}

{{/* A digest of what the file may need from its pod. Each of these restarts the pods anyway. */}}
{{- define "gofka.applyPod" -}}
{{- $values := pick .Values "settings" "extraEnv" "tieredStorage" -}}
{{- $lists := compact (list .Values.extraVolumes .Values.extraVolumeMounts .Values.apply.secrets) -}}
{{- list $values $lists (.Values.image.tag | default .Chart.AppVersion) | toJson | sha256sum -}}
{{- end }}

{{/* The request, as scripts/apply.sh reads it. */}}
{{- define "gofka.applyRequest" -}}
{{ include "gofka.applyPod" . }} {{ int .Values.replicas }}
{{- if .Values.apply.allowDataLoss }} --allow-data-loss{{ end }}
{{- if .Values.apply.removePermissions }} --remove-permissions{{ end }}
{{ include "gofka.applyFile" . }}
{{- end }}
