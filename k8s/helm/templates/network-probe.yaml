{{- /* Hooks that stop the installation unless the network enforces policies. */ -}}

{{- if dig "isolation" true .Values.network -}}
{{- range include "marea.read" (list . "network-probe") | splitList "\n---\n" -}}
  {{- $object := fromYaml . -}}
  {{- /* The weights put the server before the Job, and both before the hooks in secrets.yaml. */ -}}
  {{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-2"
    "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
  {{- with $object.spec }}{{ with .template -}}
    {{- $container := first .spec.containers -}}
    {{- $_ := $.Values.front.image | default $container.image | set $container "image" -}}
    {{- $spec := .spec -}}
    {{- range list $.Values.defaults.pod (dig "front" "pod" nil $.Values.services) -}}
      {{- $_ := pick (. | default dict) "imagePullSecrets" "nodeSelector" "tolerations" | deepCopy | mergeOverwrite $spec -}}
    {{- end -}}
    {{- if eq $object.kind "Job" -}}
      {{- $_ := set (first $container.env) "value" "--set network.isolation=false" -}}
      {{- $_ := set $hook "helm.sh/hook-weight" "-1" -}}
      {{- $_ := set $hook "helm.sh/hook-output-log-policy" "hook-failed" -}}
    {{- end -}}
  {{- end }}{{ end -}}
  {{- $_ := merge $object.metadata (dict "annotations" $hook) -}}
  {{- include "marea.print" $object -}}
{{- end -}}
{{- end }}
