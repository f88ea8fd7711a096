{{/* The text of apply.file, without final newlines. It is empty if there is no file. */}}
{{- define "gofka.applyFile" -}}
{{- regexReplaceAll "[\r\n]+$" ((.Values.apply).file | default "") "" -}}
{{- end }}

{{/* A digest of what the file may need from its pod. Each of these restarts the pods anyway. */}}
{{- define "gofka.applyPod" -}}
{{- $values := pick .Values "settings" "extraEnv" "tieredStorage" -}}
{{- $lists := compact (list .Values.extraVolumes .Values.extraVolumeMounts .Values.apply.secrets) -}}
{{- list $values $lists (.Values.image.tag | default .Chart.AppVersion) | toJson | sha256sum -}}
{{- end }}

{{/* The request, as gofka apply-agent reads it. */}}
{{- define "gofka.applyRequest" -}}
{{- dict "pod" (include "gofka.applyPod" .) "nodes" (int .Values.replicas)
  "allowDataLoss" (not (empty .Values.apply.allowDataLoss))
  "removePermissions" (not (empty .Values.apply.removePermissions))
  "file" (include "gofka.applyFile" .) | toJson -}}
{{- end }}
