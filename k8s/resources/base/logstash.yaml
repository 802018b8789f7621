# Receives the logs of every cluster from Fluent Bit, converts them to ECS, and writes one data stream per cluster.
# `logs/` contains their template, retention policy and data view.
apiVersion: logstash.k8s.elastic.co/v1alpha1
kind: Logstash
metadata:
  name: logs
spec:
  version: 9.1.3
  count: 2
  elasticsearchRefs: [{name: logs, clusterName: logs}]
  pipelines:
    - pipeline.id: main
      config.string: |
        input { http { port => 8080 codec => json } }
        filter {
          # Fluent Bit sends the time of each line as `date`. Without this, a line would get the time of its arrival.
          date { match => ["[date]", "ISO8601"] }
          # Removes fields that the HTTP input adds about the connection to Fluent Bit.
          mutate { remove_field => ["[http]", "[url]", "[user_agent]", "[host]", "[event]", "[date]"] }
          mutate {
            rename => {
              "[kubernetes][namespace_name]" => "[orchestrator][namespace]"
              "[kubernetes][pod_name]" => "[orchestrator][resource][name]"
              "[kubernetes][container_name]" => "[container][name]"
              "[kubernetes][container_image]" => "[container][image][name]"
              "[kubernetes][host]" => "[host][name]"
              "[kubernetes][labels][app.kubernetes.io/name]" => "[service][name]"
              "[cluster]" => "[orchestrator][cluster][name]"
            }
            add_field => { "[ecs][version]" => "8.17.0" "[orchestrator][type]" => "kubernetes" "[event][kind]" => "event" }
            remove_field => ["[kubernetes]", "[stream]", "[logtag]", "[_p]", "[time]"]
          }
          # Logs of Marea. The remaining fields have names with dots, such as `task.id`, and are placed below `marea`.
          # `service.ready` is in the debug lines of a library, and would clash with `service`.
          if [app] and [orchestrator][namespace] == "marea" {
            mutate {
              rename => {
                "[app][message]" => "message"
                "[app][level]" => "[log][level]"
                "[app][target]" => "[log][logger]"
                "[app][error]" => "[error][message]"
                "[app][panic]" => "[error][stack_trace]"
                "[app][trace.id]" => "[trace][id]"
                "[app][http.method]" => "[http][request][method]"
                "[app][http.path]" => "[url][path]"
                "[app][http.status]" => "[http][response][status_code]"
                "[app][service.ready]" => "[app][service_ready]"
              }
              lowercase => ["[log][level]"]
            }
            date { match => ["[app][timestamp]", "ISO8601"] }
            mutate { remove_field => ["[app][timestamp]"] }
            mutate { rename => { "[app]" => "marea" } }
          }
          # JSON logs of tenants. Their fields have any names and types, so they are not mapped.
          else if [app] {
            mutate { add_field => { "message" => "%{[app]}" } }
            mutate { rename => { "[app]" => "structured" } }
          }
          else { mutate { rename => { "[log]" => "message" } } }
          mutate {
            add_field => {
              "[data_stream][type]" => "logs"
              "[data_stream][dataset]" => "marea"
              "[data_stream][namespace]" => "%{[orchestrator][cluster][name]}"
            }
          }
        }
        output {
          elasticsearch {
            hosts => ["${LOGS_ES_HOSTS}"]
            user => "${LOGS_ES_USER}"
            password => "${LOGS_ES_PASSWORD}"
            ssl_certificate_authorities => "${LOGS_ES_SSL_CERTIFICATE_AUTHORITY}"
            # One data stream per cluster, such as logs-marea-management, according to the fields above.
            data_stream => true
          }
        }
  services:
    - name: input
      service:
        spec:
          type: LoadBalancer
          ports: [{name: http, port: 8080, targetPort: 8080}]
  podTemplate:
    spec:
      containers:
        - name: logstash
          resources:
            requests: {cpu: 250m, memory: 1536Mi}
            limits: {memory: 1536Mi}
