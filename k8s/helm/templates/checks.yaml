{{- /* Refuses values that values.schema.json could only refuse without saying what to do. Prints no object. */ -}}

{{- $release := regexFind `^v[0-9]+\.[0-9]+\.` (toString .Values.image.tag) -}}
{{- if and $release (not (hasPrefix $release .Chart.AppVersion)) -}}
  {{- fail (printf "image.tag is %s, but this chart is for %s: change the tag, or use the chart of that version" .Values.image.tag .Chart.AppVersion) -}}
{{- end -}}
{{- if not .Values.stores.blobs -}}
  {{- fail "stores.blobs is missing: name a folder in your object storage, such as s3://BUCKET/PREFIX" -}}
{{- end -}}
{{- range list "amqp" "redis" "mongo" -}}
  {{- if not (or $.Values.stores.existingSecret (get $.Values.stores .)) -}}
    {{- fail (printf "stores.%s is missing: set it to the server's URL, or name a Secret in stores.existingSecret" .) -}}
  {{- end -}}
{{- end -}}
{{- $amqp := list "amqp" "amqps" -}}
{{- $http := list "http" "https" -}}
{{- $redis := list "redis" "rediss" "redis-cluster" "rediss-cluster" -}}
{{- $schemes := dict "amqp" $amqp "rabbitmq" $amqp "redis" $redis "redis-admin" $redis "mongo" (list "mongodb" "mongodb+srv")
  "rabbitmq-admin" $http "storage-iam" $http "python-index" $http -}}
{{- range $group := list "stores" "tasks" -}}
  {{- $values := get $.Values $group -}}
  {{- range $key, $value := omit $values "blobs" "existingSecret" -}}
    {{- if and $value $values.existingSecret -}}
      {{- fail (printf "%s.%s has no effect with %s.existingSecret: put it into that Secret" $group $key $group) -}}
    {{- end -}}
    {{- $expected := get $schemes $key -}}
    {{- if and $value $expected (not (has (splitList "://" $value | first) $expected)) -}}
      {{- fail (printf "%s.%s must begin with %s://" $group $key (join ":// or " $expected)) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if and (values .Values.tasks | compact) (not (hasKey .Values.network.tasks "to")) -}}
  {{- fail "network.tasks.to is missing: list the servers for tasks as peers of a NetworkPolicy, or set [] if their addresses are public" -}}
{{- end -}}
{{- if and .Values.tasks.existingSecret .Values.network.tasks.to -}}
  {{- if not (hasKey (dig "autoscaler" "settings" dict .Values.services) "scaling_tenant_hosts") -}}
    {{- fail "services.autoscaler.settings.scaling_tenant_hosts is missing: set it to the host in the key rabbitmq-admin of tasks.existingSecret, or workers cannot scale with their queue" -}}
  {{- end -}}
{{- end -}}
{{- range list "settings" "secretSettings" "env" -}}
  {{- if dig "front" . nil $.Values.services -}}
    {{- fail (printf "services.front.%s has no effect: front is nginx, which reads no variables" .) -}}
  {{- end -}}
{{- end -}}
{{- if (.Values.ingress).enabled -}}
  {{- $ingress := .Values.ingress -}}
  {{- if not $ingress.hosts -}}
    {{- fail "ingress.hosts is empty: name the host at which clients reach Marea, such as [marea.example.org]" -}}
  {{- else if not $ingress.trustedProxies -}}
    {{- fail "ingress.trustedProxies is empty, so all voters would share one limit: list the networks from which the Ingress controller or load balancer connects, such as [10.0.0.0/24]" -}}
  {{- else if and (dig "tls" "secretName" "" $ingress) (not (dig "tls" "enabled" true $ingress)) -}}
    {{- fail "ingress.tls.secretName has no effect without TLS: remove it, or set ingress.tls.enabled" -}}
  {{- end -}}
  {{- range $ingress.hosts -}}
    {{- if or (not (regexMatch `^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$` .)) (regexMatch `^[0-9.]+$` .) -}}
      {{- fail (printf "ingress.hosts has %q: expected a host name in lower case, such as marea.example.org, without a scheme, port or wildcard" .) -}}
    {{- end -}}
  {{- end -}}
  {{- range $ingress.trustedProxies }}{{ include "marea.checkProxy" . }}{{ end -}}
{{- end -}}
{{- with .Values.alerts -}}
  {{- if and .url (not (regexMatch `^https?://([^/?#@\s]+@)?([A-Za-z0-9][\w.-]*|\[[0-9A-Fa-f:]+\])(:[1-9][0-9]{0,4})?([/?]\S*)?$` .url)) -}}
    {{- fail "alerts.url is not a valid URL: expected one such as https://alerts.example/hook" -}}
  {{- else if and .url .existingSecret -}}
    {{- fail "alerts.url has no effect with alerts.existingSecret: put it into that Secret" -}}
  {{- else if and .rabbitmq (not (or .url .existingSecret)) -}}
    {{- fail "alerts.rabbitmq has no effect without a webhook: set alerts.url or alerts.existingSecret" -}}
  {{- end -}}
{{- end -}}
{{- if (.Values.kafka).enabled -}}
  {{- if not .Values.kafka.brokers -}}
    {{- fail "kafka.brokers is empty: list some brokers, such as [kafka.example:9092]" -}}
  {{- else if not .Values.kafka.topics -}}
    {{- fail "kafka.topics is empty: give each topic a contest, such as {votes: bands}" -}}
  {{- end -}}
  {{- range $index, $broker := .Values.kafka.brokers -}}
    {{- $port := regexFind ":[0-9]+$" $broker | trimPrefix ":" | atoi -}}
    {{- if or (gt $port 65535) (not (regexMatch `^([A-Za-z0-9][\w.-]*|\[[0-9A-Fa-f:]+\])(:[1-9][0-9]{0,4})?$` $broker)) -}}
      {{- fail (printf "entry %d of kafka.brokers is not valid: expected HOST:PORT of one broker, without a scheme or login" (add1 $index)) -}}
    {{- end -}}
  {{- end -}}
  {{- range $topic, $target := .Values.kafka.topics -}}
    {{- if not (regexMatch `^[^?,=&\s]+(\?[^,]+)?$` $target) -}}
      {{- fail (printf "kafka.topics.%s is %q: expected CONTEST or CONTEST?FIELD=VALUE&FIELD=VALUE, with %%2C for a comma" $topic $target) -}}
    {{- end -}}
  {{- end -}}
  {{- if and (eq (include "marea.bridgeAutoscaling" .) "rule") (not (include "marea.prometheusUrl" .)) -}}
    {{- fail "kafka-bridge needs a Prometheus to scale on its lag: set alerts.url, which adds one, or services.autoscaler.settings.prometheus_url. Or set services.kafka-bridge.autoscaling to adapter, cpu or none" -}}
  {{- end -}}
{{- end -}}
{{- range append (omit .Values.services "kafka-bridge" | values) .Values.defaults -}}
  {{- if eq (get . "autoscaling") "rule" -}}
    {{- fail "autoscaling: rule is only for kafka-bridge. For another service, set autoscaling: none and write a rule in scalingRules" -}}
  {{- end -}}
{{- end -}}
{{- if not .Values.tenants -}}
  {{- fail "tenants is empty: name at least one new namespace, such as tenants: {demo: {}}" -}}
{{- end -}}
{{- if hasKey .Values.tenants .Release.Namespace -}}
  {{- fail (printf "the tenant %s could read Marea's Secrets: give it another namespace than the release" .Release.Namespace) -}}
{{- end -}}
