apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "gofka.metadata" (list . "") | nindent 2 }}
data:
  # The hook runs before Helm updates this object, so it reads the number before the upgrade.
  replicas: {{ int .Values.replicas | quote }}
  users: {{ include "gofka.users" . | toJson }}
  {{- if include "gofka.applyFile" . }}
  apply: {{ include "gofka.applyRequest" . | toJson }}
  {{- end }}
