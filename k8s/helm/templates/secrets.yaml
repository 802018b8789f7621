{{- range $group := list "stores" "tasks" }}
{{- $values := get $.Values $group }}
{{- if not $values.existingSecret }}
---
apiVersion: v1
kind: Secret
metadata:
  name: marea-{{ $group }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {app.kubernetes.io/part-of: marea}
data:
  {{- range $key, $value := omit $values "blobs" }}
  {{- with $value }}
  {{ $key }}: {{ b64enc . | quote }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Generated once, and kept at an uninstallation: the passwords of tasks and the codes of voters depend on them. */}}
{{- if not .Values.keys.existingSecret }}
{{- range $name, $keys := dict "marea-admin" (list "token") "marea-keys" (list "internal-token" "draw-key" "task-secret") }}
{{- $existing := (lookup "v1" "Secret" $.Release.Namespace $name).data | default dict }}
{{- /* An upgrade does not add this key, because the backups of an existing installation would lack it. */}}
{{- if and (eq $name "marea-keys") (or (not $existing) (get $existing "secrets-key")) }}
{{- $keys = append $keys "secrets-key" }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {app.kubernetes.io/part-of: marea}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range $keys }}
  {{- $value := randBytes 32 | sha256sum }}
  {{- if eq . "token" }}{{ $value = printf "mrt_%s_%s" (randBytes 32 | sha256sum | trunc 12) $value }}{{ end }}
  {{ . }}: {{ get $existing . | default (b64enc $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
