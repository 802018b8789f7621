{{/* Prints a file of generated/ for the namespace of the release. Takes the context and the file's name. */}}
{{- define "marea.read" -}}
{{- $root := index . 0 -}}
{{- $root.Files.Get (printf "generated/%s.yaml" (index . 1)) | replace "@namespace@" $root.Release.Namespace -}}
{{- end -}}

{{/* Prints an object as a document. */}}
{{- define "marea.print" -}}
{{- if .Error }}{{ fail .Error }}{{ end }}
---
{{ toYaml . }}
{{- end -}}

{{/* Makes an object outlive `helm uninstall`, and its removal from the values. */}}
{{- define "marea.keep" -}}
{{- $_ := merge .metadata (dict "annotations" (dict "helm.sh/resource-policy" "keep")) -}}
{{- end -}}

{{/* Prints the value of a setting in the form of a variable: lists as `a,b`, maps as `key=value,key=value`. */}}
{{- define "marea.formatSetting" -}}
{{- $parts := list -}}
{{- if kindIs "map" . -}}
  {{- range $key, $value := . -}}
    {{- $parts = append $parts (printf "%s=%s" $key (include "marea.formatSetting" $value)) -}}
  {{- end -}}
{{- else if kindIs "slice" . -}}
  {{- range . }}{{ $parts = append $parts (include "marea.formatSetting" .) }}{{ end -}}
{{- else if kindIs "string" . -}}
  {{- /* Kubernetes expands $(NAME), and reduces $$ to $. */ -}}
  {{- $parts = list (replace "$" "$$" .) -}}
{{- else -}}
  {{- $parts = list (toJson .) -}}
{{- end -}}
{{- join "," $parts -}}
{{- end -}}
