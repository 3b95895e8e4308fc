# A feed for the cluster of kubernetes.yaml: see docs/feeds.md. Set the image, write PACIOLI_FEED_TO and the sink's
# secret into feed.env, and run:
#   kubectl create secret generic pacioli-feed-tls --from-file=tls/ca.pem,tls/feed.pem,tls/feed.key
#   kubectl create secret generic pacioli-feed --from-env-file=feed.env
# For a webhook, add --cursor-file=/data/cursor. Prometheus scrapes pacioli-feed.pacioli.svc.cluster.local:9301.
apiVersion: v1
kind: Service
metadata: { name: pacioli-feed, namespace: pacioli }
spec:
  # A feed is not ready while its sink fails, which is when its metrics matter most.
  publishNotReadyAddresses: true
  selector: { app: pacioli-feed }
  ports:
    - { name: metrics, port: 9301, targetPort: metrics }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: pacioli-feed, namespace: pacioli }
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 1Gi }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: pacioli-feed, namespace: pacioli }
spec:
  # Only one process can use a cursor file.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app: pacioli-feed }
  template:
    metadata:
      labels: { app: pacioli-feed }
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
        - name: feed
          image: registry.example.com/pacioli:1
          args:
            - feed
            - --cluster=$(CLUSTER)
            - --addresses=$(ADDRESSES)
            - --metrics=[::]:9301
            - --tls-ca=/tls/ca.pem
            - --tls-cert=/tls/feed.pem
            - --tls-key=/tls/feed.key
          envFrom:
            - configMapRef: { name: pacioli }
            - secretRef: { name: pacioli-feed }
          ports:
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
          resources:
            requests: { cpu: 500m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: data, mountPath: /data }
      volumes:
        - name: tls
          secret: { secretName: pacioli-feed-tls, defaultMode: 0440 }
        - name: data
          persistentVolumeClaim: { claimName: pacioli-feed }
