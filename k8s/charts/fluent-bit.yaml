# Sends the logs of containers in every cluster to Logstash, which converts them to ECS. The fields of Marea's JSON
# lines are placed below `app`, so that they cannot replace fields of the collector. The Application sets the variable
# CLUSTER to the name of the cluster. Alerts on logs use counters of the processes instead
# (`../monitoring/rules/logs.yaml`).
config:
  filters: |
    [FILTER]
        Name kubernetes
        Match kube.*
        Merge_Log On
        Merge_Log_Key app
        Keep_Log Off
        Annotations Off
    [FILTER]
        Name record_modifier
        Match kube.*
        Record cluster ${CLUSTER}
  outputs: |
    [OUTPUT]
        Name http
        Match kube.*
        Host logstash.marea.internal
        Port 8080
        Format json
        Json_Date_Key date
        Json_Date_Format iso8601
        Retry_Limit False
# Runs on every node, including spot nodes.
tolerations: [{operator: Exists, effect: NoSchedule}]
serviceMonitor: {enabled: true}
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}
