# A web server whose revisions are tried as a canary first:
#
#   marea apply -f docs/samples/shop.yaml --name shop --wait
#
# Change VERSION and apply it again. Then set STATUS to 500, or CURRENCY to GOLD: the revision fails, and the old pods
# keep serving. That needs a real cluster, because the simulated one runs no container.
apiVersion: v1
kind: ConfigMap
metadata:
  name: shop
data:
  CURRENCY: EUR
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  annotations:
    marea.dev/rollout: canary
    marea.dev/canary-for: 20s
spec:
  replicas: 2
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      securityContext: {runAsUser: 65532}
      containers:
        - name: shop
          image: busybox:1
          env:
            - {name: VERSION, value: "1"}
            - {name: STATUS, value: "200"}
          envFrom:
            - configMapRef: {name: shop}
          workingDir: /www
          command:
            - sh
            - -ec
            - |
              case $CURRENCY in EUR | USD) ;; *) echo "unknown currency $CURRENCY"; exit 3 ;; esac
              mkdir -p cgi-bin
              cat >cgi-bin/index.cgi <<END
              #!/bin/sh
              printf 'Status: $STATUS Shop\r\n\r\nversion $VERSION in $CURRENCY from $HOSTNAME\n'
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
  name: shop
spec:
  selector: {app: shop}
  ports:
    - {port: 80, targetPort: 8080}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: shop-check
  annotations:
    marea.dev/role: check
spec:
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsUser: 65532}
      containers:
        - name: check
          image: busybox:1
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
