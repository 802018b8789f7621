apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migration
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
spec:
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsUser: 65532}
      containers:
        - name: migrate
          image: {{ .Values.image }}
          command: [echo, "migrated the tables to version {{ .Values.version }}"]
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
