apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
  annotations:
    marea.dev/rollout: canary
    marea.dev/canary-for: {{ .Values.canaryFor | quote }}
spec:
  replicas: 2
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
    spec:
      securityContext: {runAsUser: 65532}
      containers:
        - name: web
          image: {{ .Values.image }}
          workingDir: /www
          command:
            - sh
            - -ec
            - |
              mkdir -p cgi-bin
              cat >cgi-bin/index.cgi <<END
              #!/bin/sh
              printf 'Status: {{ .Values.status }} Shop\r\n\r\nversion {{ .Values.version }} from $HOSTNAME\n'
              END
              chmod +x cgi-bin/index.cgi
              touch ready
              trap 'exit 0' TERM
              httpd -f -p 8080 &
              wait
          ports:
            - containerPort: 8080
          readinessProbe:
            httpGet: {path: /ready, port: 8080}
            periodSeconds: 2
            timeoutSeconds: 5
          # An ending pod gets requests until every node has removed it from the Service.
          lifecycle:
            preStop:
              exec: {command: [sleep, "5"]}
          resources:
            requests: {cpu: 50m, memory: 16Mi}
            limits: {memory: 64Mi}
          volumeMounts:
            - {name: www, mountPath: /www}
      volumes:
        - {name: www, emptyDir: {}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: {app: {{ .Release.Name }}}
  ports:
    - {port: 80, targetPort: 8080}
