# The HTTP API and the console for the cluster of kubernetes.yaml: see docs/gateway.md. Set the image, and run:
#   pacioli certificates --client=gateway tls
#   kubectl create secret generic pacioli-gateway-tls --from-file=tls/ca.pem,tls/gateway.pem,tls/gateway.key,web.pem,web.key
# web.pem is a certificate that browsers trust.
apiVersion: v1
kind: Service
metadata: { name: pacioli-gateway, namespace: pacioli }
spec:
  selector: { app: pacioli-gateway }
  ports:
    - { name: https, port: 443, targetPort: https }
---
# Prometheus must scrape each pod, so this name has all their addresses: see prometheus.yml. It is a Service of its own,
# so that publishing the one above does not publish the metrics.
apiVersion: v1
kind: Service
metadata: { name: pacioli-gateway-metrics, namespace: pacioli }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: pacioli-gateway }
  ports:
    - { name: metrics, port: 9301, targetPort: metrics }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: pacioli-gateway, namespace: pacioli }
spec:
  replicas: 2
  selector:
    matchLabels: { app: pacioli-gateway }
  template:
    metadata:
      labels: { app: pacioli-gateway }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: gateway
          image: registry.example.com/pacioli:1
          args:
            - gateway
            - --cluster=$(CLUSTER)
            - --addresses=$(ADDRESSES)
            - --listen=[::]:8443
            - --metrics=[::]:9301
            - --tls-ca=/tls/ca.pem
            - --tls-cert=/tls/gateway.pem
            - --tls-key=/tls/gateway.key
            - --https-cert=/tls/web.pem
            - --https-key=/tls/web.key
          envFrom:
            - configMapRef: { name: pacioli }
          ports:
            - { name: https, containerPort: 8443 }
            - { name: metrics, containerPort: 9301 }
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          # The Service sends new connections for a moment after a pod is told to stop.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        - name: tls
          secret: { secretName: pacioli-gateway-tls, defaultMode: 0440 }
