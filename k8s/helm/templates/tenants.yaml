{{- /* The objects of k8s/tenants, with the values applied. */ -}}

{{- range include "marea.read" (list . "roles") | splitList "\n---\n" -}}
  {{- $object := fromYaml . -}}
  {{- if eq $object.metadata.name "marea-tenant-network" -}}
    {{- /* Pods of tenants outlive the release, and must stay confined. */ -}}
    {{- include "marea.keep" $object -}}
    {{- if and $object.spec.matchConditions $.Values.network.administrators -}}
      {{- $expression := printf "!(request.userInfo.username in %s)" (toJson $.Values.network.administrators) -}}
      {{- $condition := dict "name" "not-by-an-administrator" "expression" $expression -}}
      {{- $_ := append $object.spec.matchConditions $condition | set $object.spec "matchConditions" -}}
    {{- end -}}
  {{- end -}}
  {{- include "marea.print" $object -}}
{{- end -}}

{{- range $namespace, $tenant := .Values.tenants -}}
  {{- range include "marea.read" (list $ "tenant") | replace "@tenant@" $namespace | splitList "\n---\n" -}}
    {{- $object := fromYaml . -}}
    {{- $server := trimPrefix "tenant-" $object.metadata.name -}}
    {{- if eq $object.kind "ResourceQuota" -}}
      {{- range $key, $value := $tenant.quota -}}
        {{- $_ := set $object.spec.hard $key (include "marea.formatSetting" $value) -}}
        {{- if kindIs "invalid" $value }}{{ $_ := unset $object.spec.hard $key }}{{ end -}}
      {{- end -}}
    {{- else if and (eq $object.kind "LimitRange") $tenant.workerMemory -}}
      {{- $_ := set (first $object.spec.limits).max "memory" $tenant.workerMemory -}}
      {{- $_ := set (first $object.spec.limits) "default" (dict "memory" $tenant.workerMemory) -}}
    {{- else if and (eq $object.kind "NetworkPolicy") (hasKey $.Values.network.tasks.ports $server) -}}
      {{- /* A rule without peers would allow every address. */ -}}
      {{- $_ := unset $object.spec "egress" -}}
      {{- with $.Values.network.tasks.to -}}
        {{- $ports := list (dict "port" (get $.Values.network.tasks.ports $server)) -}}
        {{- $_ := set $object.spec "egress" (list (dict "to" . "ports" $ports)) -}}
      {{- end -}}
    {{- end -}}
    {{- /* The namespace has the tenant's data, and its pods keep their limits. Only Marea's permissions end. */ -}}
    {{- if ne $object.kind "RoleBinding" }}{{ include "marea.keep" $object }}{{ end -}}
    {{- include "marea.print" $object -}}
  {{- end -}}
{{- end }}
