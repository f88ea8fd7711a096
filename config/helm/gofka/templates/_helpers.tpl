{{/*
helm upgrade --reuse-values does not read the new values.yaml. So every template must also work
without the values that an earlier release lacked.
*/}}

{{- define "gofka.defaultName" -}}
{{ .Release.Name }}{{ if not (contains "gofka" .Release.Name) }}-gofka{{ end }}
{{- end }}

{{/* The name of the StatefulSet and of the clients' Service. It leaves room for suffixes. */}}
{{- define "gofka.name" -}}
{{- $name := .Values.fullnameOverride | default (include "gofka.defaultName" .) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,45}$" $name) -}}
{{- fail (printf "%s must start with a letter, and have no dot and at most 46 characters: %s"
  $name "choose another release name, or set fullnameOverride") -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/*
Tells the clusters of one release apart. It does not follow an alias, because it is in the selector,
which Kubernetes does not let an upgrade change.
*/}}
{{- define "gofka.application" -}}
{{- $name := include "gofka.name" . -}}
gofka{{ if ne $name (include "gofka.defaultName" .) }}-{{ $name }}{{ end }}
{{- end }}

{{- define "gofka.labels" -}}
app.kubernetes.io/name: {{ include "gofka.application" . }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the nodes' pods. The hook's pod has another component. */}}
{{- define "gofka.selector" -}}
{{ include "gofka.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* The metadata of an object. The argument is a list of the context and the name's suffix. */}}
{{- define "gofka.metadata" -}}
{{- $root := first . -}}
name: {{ print (include "gofka.name" $root) (last .) | quote }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "gofka.labels" $root | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service | quote }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
{{- end }}

{{/* Text for `args` or `env`, where Kubernetes would otherwise expand $(NAME) and $$. */}}
{{- define "gofka.text" -}}
{{- . | replace "$" "$$" | toJson -}}
{{- end }}

{{/* The scripts with the given names as one argument. The first element is the context. */}}
{{- define "gofka.script" -}}
{{- $root := first . -}}
{{- range rest . }}
{{- $root.Files.Get (printf "scripts/%s.sh" .) | replace "$" "$$" }}
{{ end -}}
{{- end }}

{{/* The host of the clients' Service. */}}
{{- define "gofka.service" -}}
{{ include "gofka.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* What follows a pod's name in its host name. */}}
{{- define "gofka.domain" -}}
{{ include "gofka.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "gofka.podSecurityContext" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch"
  "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $isOpenShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- if kindIs "bool" .Values.openShift }}{{ $isOpenShift = .Values.openShift }}{{ end -}}
{{- if not $isOpenShift -}}
{{- range list "runAsUser" "runAsGroup" "fsGroup" }}{{ $_ := set $context . 65532 }}{{ end -}}
{{- end -}}
{{- range $field, $value := .Values.podSecurityContext -}}
{{- $_ := set $context $field $value -}}
{{- end -}}
{{- toJson $context -}}
{{- end }}

{{/* What the nodes' pods and the hook's pod have in common. */}}
{{- define "gofka.pod" -}}
automountServiceAccountToken: false
# Gofka would mistake service variables such as GOFKA_PORT and KAFKA_PORT for settings.
enableServiceLinks: false
securityContext: {{ include "gofka.podSecurityContext" . }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* The same for their containers. It ends within `env`. */}}
{{- define "gofka.container" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
{{- $admin := "" -}}
{{- range $name, $user := .Values.users -}}
{{- if and $user.admin (not $admin) }}{{ $admin = $name }}{{ end -}}
{{- end -}}
image: {{ printf "%s:%s" .Values.image.repository $tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy | quote }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
env:
  # In Kubernetes, KAFKA_* variables are meant for clients.
  - {name: GOFKA_KAFKA_ENV, value: "false"}
  - {name: SERVICE, value: {{ include "gofka.service" . | quote }}}
  - {name: ADMIN, value: {{ quote $admin }}}
{{- end }}

{{/* The volumes that scripts/connect.sh needs, and their mounts. */}}
{{- define "gofka.mounts" -}}
- {name: tmp, mountPath: /tmp}
{{- if .Values.users }}
- {name: passwords, mountPath: /etc/gofka/passwords, readOnly: true}
- {name: ca, mountPath: /etc/gofka/ca, readOnly: true}
{{- end }}
{{- end }}

{{- define "gofka.volumes" -}}
- name: tmp
  emptyDir: {}
{{- if .Values.users }}
- name: ca
  configMap: {name: {{ print (include "gofka.name" .) "-ca" | quote }}, optional: true}
- name: passwords
  projected:
    defaultMode: 288 # 0440
    # Optional, so that one missing password does not keep the nodes from starting.
    sources:
      {{- range $name, $user := .Values.users }}
      - secret:
          name: {{ quote $user.passwordSecret.name }}
          optional: true
          items:
            - key: {{ $user.passwordSecret.key | default "password" | quote }}
              path: {{ quote $name }}
      {{- end }}
{{- end }}
{{- end }}

{{/* The users and their ACLs, as scripts/users.sh reads them. */}}
{{- define "gofka.users" -}}
{{- $grants := dict
  "read" (list "Read\t--topic" "Describe\t--topic")
  "write" (list "Write\t--topic" "Create\t--topic" "Describe\t--topic")
  "groups" (list "Read\t--group")
  "transactionalIds" (list "Write\t--transactional-id" "Describe\t--transactional-id") -}}
{{- range $name, $user := .Values.users -}}
  {{- println $name -}}
  {{- range $field, $acls := $grants -}}
    {{- range $resource := get $user $field | default list -}}
      {{- range $acls }}{{ printf "%s\t%s=%s\n" $name . $resource }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- if $user.metrics }}{{ printf "%s\tDescribe\t--cluster\n" $name }}{{ end -}}
  {{- if $user.admin -}}
    {{- range list "--topic=*" "--group=*" "--transactional-id=*" "--cluster" -}}
      {{- printf "%s\tAll\t%s\n" $name . -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}
