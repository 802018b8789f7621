{{- /* Prometheus of k8s/overlays/single and k8s/monitoring/alertmanager, with the values applied. */ -}}

{{- $alerts := .Values.alerts -}}
{{- if $alerts.url }}
---
apiVersion: v1
kind: Secret
metadata:
  name: marea-alerts
  namespace: {{ quote .Release.Namespace }}
  labels: {app.kubernetes.io/part-of: marea}
data:
  url: {{ b64enc $alerts.url | quote }}
{{- end }}

{{- if or $alerts.url $alerts.existingSecret -}}
{{- range include "marea.read" (list . "alerts") | splitList "\n---\n" -}}
  {{- $object := fromYaml . -}}
  {{- $name := $object.metadata.name -}}

  {{- if eq $object.kind "Deployment" -}}
    {{- $template := $object.spec.template -}}
    {{- with get $alerts.images $name }}{{ $_ := set (first $template.spec.containers) "image" . }}{{ end -}}
    {{- with $.Values.defaults.pod }}{{ $_ := mergeOverwrite $template.spec (deepCopy .) }}{{ end -}}
    {{- range $template.spec.volumes -}}
      {{- if and .secret $alerts.existingSecret }}{{ $_ := set .secret "secretName" $alerts.existingSecret }}{{ end -}}
    {{- end -}}
    {{- if eq $name "prometheus" -}}
      {{- /* It reads its configuration at the start, so a change replaces its pod. */ -}}
      {{- $_ := set $template.metadata "annotations" (dict "marea.dev/rabbitmq" (join "," $alerts.rabbitmq)) -}}
    {{- end -}}

  {{- else if hasKey ($object.data | default dict) "prometheus.yml" -}}
    {{- $config := get $object.data "prometheus.yml" | fromYaml -}}
    {{- range $config.scrape_configs -}}
      {{- if eq .job_name "rabbitmq" -}}
        {{- $_ := set (first .static_configs) "targets" $alerts.rabbitmq -}}
      {{- else -}}
        {{- $_ := set (first .kubernetes_sd_configs).namespaces "names" (list $.Release.Namespace) -}}
      {{- end -}}
    {{- end -}}
    {{- $_ := set $object.data "prometheus.yml" (toYaml $config) -}}

  {{- else if and (hasKey ($object.data | default dict) "marea.yaml") (not $alerts.rabbitmq) -}}
    {{- /* Without metrics of RabbitMQ, this alert would always fire. */ -}}
    {{- $file := get $object.data "marea.yaml" | fromYaml -}}
    {{- range $file.groups -}}
      {{- $rules := list -}}
      {{- range .rules }}{{ if ne (get . "alert") "ScalingIsBlind" }}{{ $rules = append $rules . }}{{ end }}{{ end -}}
      {{- $_ := set . "rules" $rules -}}
    {{- end -}}
    {{- $_ := set $object.data "marea.yaml" (toYaml $file) -}}

  {{- else if and (eq $object.kind "NetworkPolicy") (eq $name "prometheus") -}}
    {{- range $alerts.rabbitmq -}}
      {{- $rule := dict "ports" (list (dict "port" (splitList ":" . | last | atoi))) -}}
      {{- with $.Values.network.stores.to }}{{ $_ := set $rule "to" . }}{{ end -}}
      {{- $_ := append $object.spec.egress $rule | uniq | set $object.spec "egress" -}}
    {{- end -}}
  {{- end -}}

  {{- include "marea.print" $object -}}
{{- end -}}
{{- end }}
