{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "gofka.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "gofka.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The nodes and the hooks.
    - from:
        - podSelector:
            matchLabels:
              {{- include "gofka.labels" . | nindent 14 }}
    {{- /* A rule with no peers would admit everyone, so an empty list gives no rule. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ toJson . }}
      ports:
        {{- if $.Values.plaintext.enabled }}
        - port: 9092
        {{- end }}
        - port: 9094
        - port: 8081
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ toJson . }}
      ports:
        - port: 8080
    {{- end }}
    {{- if .Values.external.enabled }}
    # From anywhere, because Kubernetes may replace an external client's address.
    - ports:
        - port: 9094
    {{- end }}
{{- end }}
