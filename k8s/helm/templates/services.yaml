{{- /* The objects of k8s/base, k8s/front and k8s/kafka-bridge, with the values applied. */ -}}

{{- $ports := list -}}
{{- range .Values.network.stores.ports }}{{ $ports = append $ports (int .) }}{{ end -}}
{{- $urls := concat (omit .Values.stores "blobs-options" | values) (omit .Values.tasks "storage-options" "storage-shared" | values) -}}
{{- /* The other options are passwords, which may look like ports. */ -}}
{{- range list (get .Values.stores "blobs-options") (get .Values.tasks "storage-options") -}}
  {{- range regexFindAll "https?://[^,]*" . -1 }}{{ $urls = append $urls . }}{{ end -}}
{{- end -}}
{{- range $urls -}}
  {{- range regexFindAll ":[0-9]{1,5}([/,?&]|$)" (regexReplaceAll "://[^/]*@" . "://") -1 -}}
    {{- $ports = append $ports (regexFind "[0-9]+" . | atoi) -}}
  {{- end -}}
{{- end -}}
{{- $toStores := dict "ports" list -}}
{{- range uniq $ports | sortAlpha }}{{ $_ := append $toStores.ports (dict "port" (atoi .)) | set $toStores "ports" }}{{ end -}}
{{- with .Values.network.stores.to }}{{ $_ := set $toStores "to" . }}{{ end -}}

{{- $objects := list -}}
{{- range include "marea.read" (list . "services") | splitList "\n---\n" -}}
  {{- $object := fromYaml . -}}
  {{- $isOfBridge := eq (dig "metadata" "labels" "app.kubernetes.io/name" "" $object) "kafka-bridge" -}}
  {{- if or ($.Values.kafka).enabled (not $isOfBridge) }}{{ $objects = append $objects $object }}{{ end -}}
{{- end -}}
{{- $hasBridgeRule := and (.Values.kafka).enabled (eq (include "marea.bridgeAutoscaling" .) "rule") -}}
{{- $bridgeRule := "" -}}
{{- $adjusted := list -}}

{{- range $object := $objects -}}
  {{- $name := $object.metadata.name -}}
  {{- $options := deepCopy $.Values.defaults -}}
  {{- /* These refuse the other settings that all services share. */ -}}
  {{- if has $name (list "console" "kafka-bridge") -}}
    {{- $_ := pick ($options.settings | default dict) "log" "log_format" "otlp" "drain_seconds" "connection_seconds" | set $options "settings" -}}
    {{- $_ := unset $options "secretSettings" -}}
  {{- end -}}
  {{- $own := get $.Values.services $name | default dict | deepCopy -}}
  {{- range $key, $_ := $own.settings }}{{ $_ := unset ($options.secretSettings | default dict) $key }}{{ end -}}
  {{- $options = mergeOverwrite $options $own -}}

  {{- if eq $object.kind "Deployment" -}}
    {{- include "marea.adjustDeployment" (list $ $object $options) -}}

  {{- else if eq $object.kind "HorizontalPodAutoscaler" -}}
    {{- $spec := $object.spec -}}
    {{- $_ := $options.minReplicas | default (min $spec.minReplicas ($options.maxReplicas | default $spec.minReplicas)) | set $spec "minReplicas" -}}
    {{- $_ := $options.maxReplicas | default (max $spec.minReplicas $spec.maxReplicas) | set $spec "maxReplicas" -}}
    {{- if gt (int $spec.minReplicas) (int $spec.maxReplicas) -}}
      {{- fail (printf "minReplicas of %s is more than its maxReplicas" $name) -}}
    {{- end -}}
    {{- if eq $options.autoscaling "none" -}}
      {{- $object = dict -}}
    {{- else if and (eq $name "kafka-bridge") $hasBridgeRule -}}
      {{- $bridgeRule = include "marea.bridgeRule" (list $ $spec) -}}
      {{- $object = dict -}}
    {{- else if ne $options.autoscaling "adapter" -}}
      {{- /* Half a core, because a share of the small requests would add pods that are nearly idle. */ -}}
      {{- $target := dict "type" "AverageValue" "averageValue" "500m" -}}
      {{- $_ := set $spec "metrics" (list (dict "type" "Resource" "resource" (dict "name" "cpu" "target" $target))) -}}
    {{- end -}}

  {{- else if and (eq $object.kind "NetworkPolicy") (not $object.spec.podSelector) -}}
    {{- /* The namespace may have other pods, such as the operator's stores. */ -}}
    {{- $_ := set $object.spec "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/part-of" "marea")) -}}

  {{- else if and (eq $object.kind "NetworkPolicy") $object.spec.ingress -}}
    {{- if $.Values.network.explicitPorts }}{{ include "marea.listPorts" (list $object $objects) }}{{ end -}}
    {{- if eq $name "kafka-bridge" }}{{ include "marea.allowBrokers" (list $.Values.kafka $object) }}{{ end -}}
    {{- $rules := list -}}
    {{- range $object.spec.egress -}}
      {{- $rules = append $rules (toJson . | contains `"marea.dev/part":"store"` | ternary $toStores .) -}}
    {{- end -}}
    {{- if and (eq $name "autoscaler") $hasBridgeRule (or $.Values.alerts.url $.Values.alerts.existingSecret) -}}
      {{- $prometheus := dict "podSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "prometheus")) -}}
      {{- $rules = append $rules (dict "to" (list $prometheus) "ports" (list (dict "port" 9090))) -}}
    {{- end -}}
    {{- $_ := concat $rules ($options.egress | default list) | set $object.spec "egress" -}}

  {{- else if eq $object.kind "ServiceAccount" -}}
    {{- with $options.serviceAccountAnnotations }}{{ $_ := merge $object.metadata (dict "annotations" .) }}{{ end -}}

  {{- else if and (eq $object.kind "Service") (eq $name "front") -}}
    {{- $_ := set $object.spec "type" $.Values.front.serviceType -}}

  {{- else if and (eq $object.kind "ConfigMap") (hasKey $object.data "MAREA_BLOBS") -}}
    {{- $_ := set $object.data "MAREA_BLOBS" $.Values.stores.blobs -}}

  {{- else if and (eq $object.kind "ConfigMap") (hasKey $object.data "nginx.conf") ($.Values.ingress).enabled -}}
    {{- include "marea.trustProxies" (list $.Values.ingress $object) -}}

  {{- else if and (eq $name "marea-scaling-rules") $.Values.scalingRules -}}
    {{- $_ := set $object.data "rules.yaml" (toYaml $.Values.scalingRules) -}}
  {{- end -}}

  {{- with $object }}{{ $adjusted = append $adjusted . }}{{ end -}}
{{- end -}}

{{- range $adjusted -}}
  {{- if and (eq .metadata.name "marea-scaling-rules") $bridgeRule -}}
    {{- $_ := printf "%s\n---\n%s" (get .data "rules.yaml" | trim) $bridgeRule | set .data "rules.yaml" -}}
  {{- end -}}
  {{- include "marea.print" . -}}
{{- end }}
