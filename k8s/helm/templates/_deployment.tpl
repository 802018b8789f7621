{{/* Prints the settings that follow from other values, by service. */}}
{{- define "marea.derivedSettings" -}}
{{- $tenants := keys .Values.tenants | sortAlpha -}}
cluster-applier:
  watch_namespaces: {{ toJson $tenants }}
autoscaler:
  scaling_namespaces: {{ toJson $tenants }}
  {{- with index .Values.tasks "rabbitmq-admin" }}
  scaling_tenant_hosts: {{ regexReplaceAll "^https?://(.*@)?([^:/?]+).*$" . "${2}" | quote }}
  {{- end }}
versions:
  environment_namespaces: {{ printf "dev=%s" (prepend $tenants .Release.Namespace | join "+") | quote }}
{{- if (.Values.kafka).enabled }}
kafka-bridge:
  kafka_brokers: {{ toJson .Values.kafka.brokers }}
  topics: {{ toJson .Values.kafka.topics }}
{{- end }}
{{- if (.Values.ingress).enabled }}
{{- range list "entrypoint" "ingest" "tally" }}
{{ . }}:
  public_url: {{ include "marea.publicUrl" $.Values.ingress | quote }}
{{- end }}
{{- if not (dig "tls" "enabled" true .Values.ingress) }}
console:
  secure_cookie: false
{{- end }}
{{- end }}
{{- end -}}

{{/* Points a `secretKeyRef` of the manifests to the Secret that has the value here. Takes the values and the reference. */}}
{{- define "marea.redirectSecret" -}}
{{- $values := index . 0 -}}
{{- $reference := index . 1 -}}
{{- if eq $reference.name "marea-admin" -}}
  {{- $_ := set $reference "name" ($values.keys.existingSecret | default "marea-admin") -}}
  {{- $_ := unset $reference "optional" -}}
{{- else if has $reference.key (list "internal-token" "draw-key" "secret") -}}
  {{- $_ := set $reference "name" ($values.keys.existingSecret | default "marea-keys") -}}
  {{- $_ := set $reference "key" (eq $reference.key "secret" | ternary "task-secret" $reference.key) -}}
  {{- $_ := unset $reference "optional" -}}
{{- else if eq $reference.name "marea-keys" -}}
  {{- $_ := set $reference "name" ($values.keys.existingSecret | default "marea-secrets-key") -}}
  {{- if not $values.keys.existingSecret }}{{ $_ := unset $reference "optional" }}{{ end -}}
{{- else if has $reference.name (list "marea-platform" "marea-tally") -}}
  {{- $_ := set $reference "name" ($values.stores.existingSecret | default "marea-stores") -}}
{{- else if eq $reference.name "marea-tasks" -}}
  {{- $_ := set $reference "name" ($values.tasks.existingSecret | default "marea-tasks") -}}
{{- else if eq $reference.name "marea-kafka" -}}
  {{- $_ := set $reference "name" ($values.kafka.existingSecret | default "marea-kafka") -}}
{{- end -}}
{{- end -}}

{{/* Sets the variables of a service's container. Takes the context, the service's name, its options and the container. */}}
{{- define "marea.setVariables" -}}
{{- $root := index . 0 -}}
{{- $name := index . 1 -}}
{{- $options := index . 2 -}}
{{- $container := index . 3 -}}
{{- $settings := get (include "marea.derivedSettings" $root | fromYaml) $name | default dict -}}
{{- range $key, $value := $options.settings }}{{ $_ := set $settings $key $value }}{{ end -}}
{{- $added := dict -}}
{{- range $key, $value := $settings -}}
  {{- $_ := set $added (print "MAREA_" (upper $key)) (dict "value" (include "marea.formatSetting" $value)) -}}
{{- end -}}
{{- range $key, $value := $options.secretSettings -}}
  {{- $_ := set $added (print "MAREA_" (upper $key)) (dict "valueFrom" (dict "secretKeyRef" $value)) -}}
{{- end -}}
{{- range $options.env }}{{ $_ := set $added .name . }}{{ end -}}
{{- $variables := list -}}
{{- range $container.env -}}
  {{- with dig "valueFrom" "secretKeyRef" nil . }}{{ include "marea.redirectSecret" (list $root.Values .) }}{{ end -}}
  {{- if eq .name "MAREA_RUNNER_IMAGE" }}{{ $_ := set . "value" (include "marea.image" (list $root "runner")) }}{{ end -}}
  {{- if not (hasKey $added .name) }}{{ $variables = append $variables . }}{{ end -}}
{{- end -}}
{{- range $key, $variable := $added }}{{ $variables = append $variables (set $variable "name" $key) }}{{ end -}}
{{- $_ := set $container "env" $variables -}}
{{- end -}}

{{/* Prints the image of a program. Takes the context and the program's name. */}}
{{- define "marea.image" -}}
{{- $root := index . 0 -}}
{{- $root.Values.image.registry }}/{{ index . 1 }}:{{ $root.Values.image.tag | default $root.Chart.AppVersion -}}
{{- end -}}

{{/* Applies the values to a Deployment. Takes the context, the Deployment and its options. */}}
{{- define "marea.adjustDeployment" -}}
{{- $root := index . 0 -}}
{{- $deployment := index . 1 -}}
{{- $options := index . 2 -}}
{{- $name := $deployment.metadata.name -}}
{{- $template := $deployment.spec.template -}}
{{- $container := first $template.spec.containers -}}
{{- if eq $name "front" -}}
  {{- $_ := set $container "image" ($root.Values.front.image | default $container.image) -}}
  {{- if ($root.Values.ingress).enabled -}}
    {{- /* nginx reads its configuration at the start, so a change replaces its pods. */ -}}
    {{- $annotations := dict "marea.dev/trusted-proxies" (join "," $root.Values.ingress.trustedProxies) -}}
    {{- $_ := merge $template.metadata (dict "annotations" $annotations) -}}
  {{- end -}}
{{- else -}}
  {{- $_ := set $container "image" (include "marea.image" (list $root $name)) -}}
  {{- include "marea.setVariables" (list $root $name $options $container) -}}
  {{- /* Services read their Secrets at the start, so a change replaces their pods. */ -}}
  {{- $checksum := pick $root.Values "stores" "tasks" | toJson | sha256sum | trunc 12 -}}
  {{- $_ := merge $template.metadata (dict "annotations" (dict "marea.dev/secrets" $checksum)) -}}
{{- end -}}
{{- if and (eq $name "kafka-bridge") $root.Values.kafka.existingSecret -}}
  {{- $_ := set (first $template.spec.volumes).secret "secretName" $root.Values.kafka.existingSecret -}}
{{- end -}}
{{- /* The manifests set `replicas` only where no HorizontalPodAutoscaler does. */ -}}
{{- if and $options.minReplicas (or $deployment.spec.replicas (eq $options.autoscaling "none")) -}}
  {{- $_ := set $deployment.spec "replicas" $options.minReplicas -}}
{{- end -}}
{{- with $options.resources }}{{ $_ := mergeOverwrite $container.resources . }}{{ end -}}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" -}}
{{- $formatRules := dig "affinity" "podAntiAffinity" $required list $template.spec -}}
{{- with $options.pod }}{{ $_ := mergeOverwrite $template.spec . }}{{ end -}}
{{- /* The user's rules must not replace the one that keeps stored formats apart. */ -}}
{{- with dig "affinity" "podAntiAffinity" $required list ($options.pod | default dict) -}}
  {{- $_ := concat . $formatRules | set $template.spec.affinity.podAntiAffinity $required -}}
{{- end -}}
{{- with $options.volumes }}{{ $_ := concat ($template.spec.volumes | default list) . | set $template.spec "volumes" }}{{ end -}}
{{- with $options.volumeMounts }}{{ $_ := concat ($container.volumeMounts | default list) . | set $container "volumeMounts" }}{{ end -}}
{{- end -}}
