{{- /* Refuses combinations of values. values.schema.json checks each value by itself. */ -}}
{{- /* Helm gives all charts of a release the same .Release, so aliases see each other there. */}}
{{- $claim := print "gofka/" (include "gofka.name" .) }}
{{- with get .Release $claim }}
{{- fail (printf "the dependencies %s and %s are both named %s: set fullnameOverride in the new one"
  . $.Chart.Name (include "gofka.name" $)) }}
{{- end }}
{{- $_ := set .Release $claim .Chart.Name }}

{{- with .Values }}
{{- if eq (toString .enabled) "false" }}
{{- fail (printf "enabled is false, which works only in a dependency with condition: %s.enabled"
  $.Chart.Name) }}
{{- end }}
{{- if eq (int .replicas) 2 }}
{{- fail "replicas must be 1, or 3 and more: two nodes do not survive the loss of the first" }}
{{- end }}
{{- if not .image.repository }}
{{- fail "image.repository is not set: push the image to your registry, and name it there" }}
{{- end }}
{{- if eq .image.tag "latest" }}
{{- fail "image.tag must name one version: with latest, any restart could be an upgrade" }}
{{- end }}
{{- if not (or .plaintext.enabled .users (.apply).file) }}
{{- fail "plaintext.enabled is false, so no client could connect: add users" }}
{{- end }}

{{- $own := list "addr" "advertised.listeners" "bootstrap" "broker.id" "broker.rack"
  "cluster.secret" "cluster.secret.previous" "controller.quorum.voters" "http.addr" "join"
  "kafka.env" "listeners" "log.dir" "log.dirs" "node.id" "override" "peers" "process.roles"
  "raft.addr" "raft.dir" "registry.addr" "registry.addr.only" "remote.storage.access.key"
  "remote.storage.endpoint" "remote.storage.instance.role" "remote.storage.region"
  "remote.storage.secret.key" "remote.storage.service.account.file" "remote.storage.url" "set"
  "tls.addr" "tls.advertised.addr" "tls.files" "tls.names" }}
{{- range $name, $_ := .settings }}
{{- if has $name $own }}
{{- fail (printf "settings has %s, which the chart sets from its other values: remove it" $name) }}
{{- end }}
{{- end }}
{{- $taken := list "ADMIN" "EXTERNAL_HOST" "EXTERNAL_PORT" "EXTERNAL_PORT_STEP" "NODE" "SERVICE"
  "ZONE" "APPLY_ADDRESS" "APPLY_POD" }}
{{- range concat $own (keys .settings) }}
{{- $taken = append $taken (print "GOFKA_" (upper . | replace "." "_")) }}
{{- end }}
{{- range .extraEnv }}
{{- if has .name $taken }}
{{- fail (printf "extraEnv has %s, which the chart sets from its other values: remove it" .name) }}
{{- end }}
{{- end }}
{{- range $name, $_ := .podLabels }}
{{- if regexMatch "^app.kubernetes.io/(name|instance|component)$" $name }}
{{- fail (printf "podLabels has %s, by which the chart selects its pods: remove it" $name) }}
{{- end }}
{{- end }}

{{- $volumes := list "ca" "chart" "passwords" "store-key" "tls" "tmp" "volume" }}
{{- range .extraVolumes }}
{{- if or (has .name $volumes) (hasPrefix "apply-secret-" .name) }}
{{- fail (printf "extraVolumes has %s, which is the name of another volume: rename it" .name) }}
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- $paths := "^/(tmp|var/lib/gofka(/data)?|etc/gofka(/(ca|chart|passwords|secrets|store|tls))?)$" }}
{{- range .extraVolumeMounts }}
{{- if not (has .name $volumes) }}
{{- fail (printf "extraVolumeMounts has %s, which is no volume: add it to extraVolumes" .name) }}
{{- end }}
{{- if regexMatch $paths (clean .mountPath) }}
{{- fail (printf "extraVolumeMounts has %s, which the chart uses: choose another path" .mountPath) }}
{{- end }}
{{- end }}

{{- if .external.enabled }}
{{- if not (or .users (.apply).file) }}
{{- fail "external.enabled needs users, because only the port that authenticates is exposed" }}
{{- end }}
{{- if not .external.host }}
{{- fail "external.enabled needs external.host, the host that the nodes advertise" }}
{{- end }}
{{- if eq .external.type "NodePort" }}
{{- if .external.sourceRanges }}
{{- fail "external.sourceRanges works only with external.type LoadBalancer" }}
{{- end }}
{{- if eq (int .external.port) 9094 }}
{{- fail "external.type NodePort needs an external.port among the node ports, such as 30094" }}
{{- end }}
{{- else if and (gt (int .replicas) 1) (not (contains "{node}" .external.host)) }}
{{- fail "external.host must contain {node}, because each node has its own load balancer" }}
{{- end }}
{{- end }}

{{- with .tieredStorage }}
{{- if and (not .url) (or .region .endpoint .credentialsSecret .instanceRole) }}
{{- fail "tieredStorage.url is required by the other values of tieredStorage" }}
{{- end }}
{{- if and .url (eq (empty .credentialsSecret) (not .instanceRole)) }}
{{- fail "set either tieredStorage.credentialsSecret or tieredStorage.instanceRole" }}
{{- end }}
{{- end }}

{{- if .podMonitor.enabled }}
{{- if and .networkPolicy.enabled (not .networkPolicy.monitoring) }}
{{- fail "podMonitor.enabled needs networkPolicy.monitoring, to let Prometheus in" }}
{{- end }}
{{- $access := get .settings "metrics.access" | default "auto" }}
{{- $isOpen := or (eq $access "all") (and (eq $access "auto") .plaintext.enabled) }}
{{- if not (or $isOpen .podMonitor.endpoint.authorization .podMonitor.endpoint.basicAuth) }}
{{- fail "metrics need a login: set podMonitor.endpoint.basicAuth, or metrics.access to all" }}
{{- end }}
{{- end }}
{{- end }}
