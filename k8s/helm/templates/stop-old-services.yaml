{{- /* The Job that ends the pods of an older stored format. It is no hook, because `--wait` would not get that far. */ -}}

{{- $label := "marea.dev/format" -}}
{{- $format := "" -}}
{{- $services := list -}}
{{- range include "marea.read" (list . "services") | splitList "\n---\n" -}}
  {{- $metadata := (fromYaml .).metadata -}}
  {{- with dig "labels" $label "" $metadata }}{{ $format = . }}{{ $services = append $services $metadata.name }}{{ end -}}
{{- end -}}

{{- /* Without a cluster, as under Argo CD, `lookup` returns no list. The Job then always runs. */ -}}
{{- $running := lookup "apps/v1" "ReplicaSet" .Release.Namespace "" -}}
{{- $isNeeded := not (hasKey $running "items") -}}
{{- range $running.items -}}
  {{- $labels := .metadata.labels | default dict -}}
  {{- $isService := and (eq (get $labels "app.kubernetes.io/part-of") "marea") (has (get $labels "app.kubernetes.io/name") $services) -}}
  {{- if and $isService (ne (get $labels $label) $format) }}{{ $isNeeded = true }}{{ end -}}
{{- end -}}

{{- if $isNeeded -}}
{{- range include "marea.read" (list . "stop-old-services") | splitList "\n---\n" -}}
  {{- $object := fromYaml . -}}
  {{- if eq $object.kind "Job" -}}
    {{- /* A Job cannot change, so each upgrade needs another one. */ -}}
    {{- $_ := printf "%s-%d" $object.metadata.name $.Release.Revision | set $object.metadata "name" -}}
    {{- $template := $object.spec.template -}}
    {{- range $template.spec.containers }}{{ $_ := ($.Values.kubectl).image | default .image | set . "image" }}{{ end -}}
    {{- with $.Values.defaults.pod }}{{ $_ := deepCopy . | mergeOverwrite $template.spec }}{{ end -}}
  {{- end -}}
  {{- include "marea.print" $object -}}
{{- end -}}
{{- end }}
