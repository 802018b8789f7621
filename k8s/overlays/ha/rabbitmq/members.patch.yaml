apiVersion: apps/v1
kind: StatefulSet
metadata: {name: rabbitmq, namespace: marea}
spec:
  serviceName: rabbitmq-nodes
  replicas: 3
  # After all nodes have stopped, each one waits for the others.
  podManagementPolicy: Parallel
  template:
    spec:
      terminationGracePeriodSeconds: 90
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: rabbitmq}}
      containers:
        - name: rabbitmq
          command: [bash, /etc/marea/start.sh]
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: COOKIE
              valueFrom: {secretKeyRef: {name: stores, key: rabbitmq-cookie}}
            - {name: RABBITMQ_NODENAME, value: rabbit@$(POD).rabbitmq-nodes.marea}
            - {name: RABBITMQ_USE_LONGNAME, value: "true"}
          ports: [{name: epmd, containerPort: 4369}, {name: cluster, containerPort: 25672}]
          startupProbe:
            exec: {command: [bash, /etc/marea/has-joined.sh]}
            periodSeconds: 5
            timeoutSeconds: 60
            failureThreshold: 180
          lifecycle:
            # During an upgrade, lets the previous node return to its queues first.
            preStop: {exec: {command: [rabbitmq-upgrade, await_online_quorum_plus_one, --timeout, "30"]}}
          volumeMounts:
            - {name: configuration, mountPath: /etc/marea, readOnly: true}
            - {name: configuration, mountPath: /etc/rabbitmq/conf.d/30-cluster.conf, subPath: cluster.conf, readOnly: true}
            - {name: configuration, mountPath: /etc/rabbitmq/advanced.config, subPath: advanced.config, readOnly: true}
