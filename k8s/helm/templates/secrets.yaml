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
  {{ $key }}: {{ toString . | b64enc | quote }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /*
Generated once: stored Secrets, the passwords of tasks and the codes of voters depend on them. They are hooks, so they
belong to no revision, and neither `helm rollback` nor `helm uninstall` changes them.
*/}}
{{- if not .Values.keys.existingSecret }}
{{- /* Without a cluster, `lookup` returns no list. */}}
{{- if not (hasKey (lookup "apps/v1" "ReplicaSet" .Release.Namespace "") "items") }}
{{- fail "keys.existingSecret is missing: Helm cannot read the cluster, as with `helm template` or Argo CD, so each rendering would replace Marea's keys. Name a Secret with the keys in values.yaml, or use --dry-run=server" }}
{{- end }}
{{- /* Revisions of earlier charts contain `marea-keys`, so `secrets-key` has a Secret that none of them can revert. */}}
{{- $earlier := (lookup "v1" "Secret" .Release.Namespace "marea-keys").data | default dict }}
{{- $secrets := dict "marea-admin" (list "token") "marea-keys" (list "internal-token" "draw-key" "task-secret") "marea-secrets-key" (list "secrets-key") }}
{{- range $name, $keys := $secrets }}
{{- if not (lookup "v1" "Secret" $.Release.Namespace $name) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {app.kubernetes.io/part-of: marea}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    # By default, Helm would first delete a Secret of this name.
    helm.sh/hook-delete-policy: hook-failed
data:
  {{- range $keys }}
  {{- $value := randBytes 32 | sha256sum }}
  {{- if eq . "token" }}{{ $value = printf "mrt_%s_%s" (randBytes 32 | sha256sum | trunc 12) $value }}{{ end }}
  {{ . }}: {{ get $earlier . | default (b64enc $value) | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
