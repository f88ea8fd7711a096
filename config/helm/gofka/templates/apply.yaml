{{- if include "gofka.applyFile" . }}
{{- $pod := print (include "gofka.name" .) "-0" }}
# This Job asks node 0 to apply the file, and waits for the result, so that Helm reports a failure.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "gofka.metadata" (list . "-apply") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # Helm does not stop a hook after its own timeout. Node 0 is the last to be updated.
  activeDeadlineSeconds: {{ mul .Values.replicas 3600 }}
  template:
    metadata:
      labels:
        {{- include "gofka.labels" . | nindent 8 }}
        app.kubernetes.io/component: apply
    spec:
      {{- include "gofka.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: apply
          {{- include "gofka.container" . | nindent 10 }}
          command:
            - gofka
            - apply-agent
            - hook
            - {{ printf "--agent=%s.%s:8082" $pod (include "gofka.domain" .) | quote }}
            - --digest={{ include "gofka.applyRequest" . | sha256sum }}
            - {{ printf "--logs=kubectl --namespace %s logs %s" .Release.Namespace $pod | quote }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 64Mi}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {}
{{- end }}
