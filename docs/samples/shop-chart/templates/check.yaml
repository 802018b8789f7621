apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-check
  annotations:
    marea.dev/role: check
spec:
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsUser: 65532}
      containers:
        - name: check
          image: {{ .Values.image }}
          # A new Service may need a moment until it is reachable.
          command:
            - sh
            - -c
            - |
              for attempt in 1 2 3; do
                timeout 10 wget -q -O - "http://$MAREA_CHECK_HOST/" && exit 0
                sleep 2
              done
              exit 1
          resources:
            requests: {cpu: 10m, memory: 16Mi}
            limits: {memory: 64Mi}
