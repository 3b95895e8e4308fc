# Three replicas and a continuous backup: see docs/operating/deploy.md.
#
# Install:
# 1. In a clone, build and push the image:
#     docker build -f deploy/Dockerfile -t registry.example.com/pacioli:1 .
#     docker push registry.example.com/pacioli:1
#     kubectl create namespace pacioli
#     kubectl config set-context --current --namespace=pacioli
# 2. In a copy of this file, set the image (three places), the cluster id and the volumes' sizes. Choose a storage class
#    with block storage. If the cluster's domain is not `cluster.local`, change it here and in the next step.
# 3. Make the certificates once, on your own machine. Every replica's pod can read all three replicas' keys. Keep the
#    other keys out of the cluster. Your services use `app.pem`; adapt their rights in `access.json`.
#     domain=pacioli.pacioli.svc.cluster.local
#     pacioli certificates --replica-count=3 --hosts=pacioli-0.$domain,pacioli-1.$domain,pacioli-2.$domain tls
#     pacioli certificates --client=backup tls
#     pacioli certificates --client=app tls
#     kubectl create configmap pacioli-access --from-file=deploy/access.json
#     kubectl create secret generic pacioli-tls --from-file=tls/ca.pem \
#       --from-file=tls/replica-0.pem,tls/replica-1.pem,tls/replica-2.pem \
#       --from-file=tls/replica-0.key,tls/replica-1.key,tls/replica-2.key
#     kubectl create secret generic pacioli-backup-tls --from-file=tls/ca.pem,tls/backup.pem,tls/backup.key
# 4. Run `kubectl apply -f kubernetes.yaml`. Once all three pods wait in `Init:0/1`, format their files, once, with your
#    cluster id:
#     for i in 0 1 2; do
#       kubectl exec pacioli-$i -c wait -- pacioli format --cluster=7 --replica=$i --replica-count=3 /data/$i.pacioli
#     done
#     kubectl wait --for=condition=Ready pod -l app=pacioli --timeout=10m
# Clients run inside the cluster, and get the three names of `ADDRESSES` below. Restrict ports 3001 and 9301 with a
# NetworkPolicy.
#
# Check:
# This shows three replicas as `ready`, and the latest restorable time:
#     kubectl exec pacioli-backup-0 -- sh -c 'pacioli status --cluster=$CLUSTER --addresses=$ADDRESSES \
#       --tls-ca=/tls/ca.pem --tls-cert=/tls/backup.pem --tls-key=/tls/backup.key'
#     kubectl exec pacioli-backup-0 -- pacioli backup status /data/backup
# The logs are in `kubectl logs pacioli-0` and `kubectl logs pacioli-backup-0`.
#
# Monitor:
# Prometheus must run in the cluster.
# Its targets are `pacioli-0.pacioli.pacioli.svc.cluster.local:9301` and so on, and
# `pacioli-backup-0.pacioli-backup.pacioli.svc.cluster.local:9301`.
# Kubernetes restarts a pod after `/livez` has failed for a minute. It evicts a replica, as
# for draining a node, only while the other two are ready.
# Pods load a changed Secret or ConfigMap after a minute or two. They meet the `restricted` Pod Security Standard, whose
# default seccomp profile usually blocks io_uring; a `Localhost` profile can allow it.
#
# Replace a machine:
# If the volume survives, Kubernetes moves the pod to another node. If the old node failed suddenly, you must delete that
# node first. If the volume is lost, delete its claim and the pod. When the new pod waits in `Init:0/1`, use `recover`,
# never `format`, and keep the other two running until it is ready.
# After a resize, add the options that it printed, such as `--clients-max=1024`:
#     kubectl delete pvc/data-pacioli-1 pod/pacioli-1
#     kubectl exec pacioli-1 -c wait -- pacioli recover --cluster=7 --replica=1 --replica-count=3 /data/1.pacioli
#
# Restore:
# These are the steps of docs/operating/restore.md, in Bash. First stop your applications, and let
# the backup catch up. Add `--until` or more sources as described there.
# 1. Stop the replicas, and wait until their pods are gone:
#     kubectl scale statefulset/pacioli --replicas=0
#     kubectl wait --for=delete pod -l app=pacioli --timeout=10m
# 2. Make the three files on the backup's volume, which needs room for them:
#     old=/data/backup-$(date -u +%FT%H%M%S)
#     kubectl exec pacioli-backup-0 -- mv -T /data/backup $old
#     kubectl delete pod pacioli-backup-0    # then wait until it runs again
#     kubectl exec pacioli-backup-0 -- pacioli restore --from=$old /data/{0,1,2}.pacioli
# 3. If that succeeded, delete the old volumes. When the new pods wait in `Init:0/1`, copy the files. Each gets its
#    name only once it is complete.
#     kubectl delete pvc data-pacioli-0 data-pacioli-1 data-pacioli-2
#     kubectl scale statefulset/pacioli --replicas=3
#     for i in 0 1 2; do
#       kubectl exec pacioli-backup-0 -- tar -C /data -c $i.pacioli |
#         kubectl exec -i pacioli-$i -c wait -- sh -c \
#           'cd /data && mkdir -p new && tar -C new -x && sync && mv new/$REPLICA.pacioli . && sync'
#     done
# Start your applications once every pod is ready.
apiVersion: v1
kind: ConfigMap
metadata: { name: pacioli, namespace: pacioli }
data:
  CLUSTER: "7"
  # Full names: a pod finds its own in /etc/hosts, which is never outdated as DNS can be.
  ADDRESSES: pacioli-0.pacioli.pacioli.svc.cluster.local:3001,pacioli-1.pacioli.pacioli.svc.cluster.local:3001,pacioli-2.pacioli.pacioli.svc.cluster.local:3001
---
apiVersion: v1
kind: Service
metadata: { name: pacioli, namespace: pacioli }
spec:
  clusterIP: None
  # A replica is ready only with a quorum, so its name must resolve before it is ready.
  publishNotReadyAddresses: true
  selector: { app: pacioli }
  ports:
    - { name: ledger, port: 3001 }
    - { name: metrics, port: 9301 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: pacioli, namespace: pacioli }
spec:
  serviceName: pacioli
  # Fixed by `format --replica-count`.
  replicas: 3
  # The default would wait for the first pod to be ready, which it never is alone.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and would stop one pod while another is not ready.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels: { app: pacioli }
  template:
    metadata:
      labels: { app: pacioli }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # On SIGTERM a primary hands over, and a data file that was deleted while in use is copied.
      terminationGracePeriodSeconds: 600
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app: pacioli }
      initContainers:
        # It never formats: on a lost volume, a new file could form a quorum that discards acknowledged writes.
        - name: wait
          image: registry.example.com/pacioli:1
          command:
            - sh
            - -c
            - |
              trap 'exit 1' TERM
              file=/data/$REPLICA.pacioli
              [ -e "$file" ] && exit 0
              echo "waiting for $file: format, recover or restore it (docs/operating/deploy.md)"
              until [ -e "$file" ]; do sleep 1; done
              # The command that made the file runs in this container, and must end first.
              sleep 5
          env:
            - name: REPLICA
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
      containers:
        - name: replica
          image: registry.example.com/pacioli:1
          args:
            - start
            - --addresses=$(ADDRESSES)
            - --metrics=[::]:9301
            - --tls-ca=/tls/ca.pem
            - --tls-cert=/tls/replica-$(REPLICA).pem
            - --tls-key=/tls/replica-$(REPLICA).key
            - --access=/access/access.json
            # Without a memory limit, the default follows the node, not the request below.
            - --cache-grid=512MiB
            - /data/$(REPLICA).pacioli
          envFrom:
            - configMapRef: { name: pacioli }
          env:
            - name: REPLICA
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
          ports:
            - { name: ledger, containerPort: 3001 }
            - { name: metrics, containerPort: 9301 }
          # No startup probe: /livez answers before the data file opens.
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: metrics }
            periodSeconds: 5
            timeoutSeconds: 5
          # No CPU limit: throttling delays heartbeats. For the memory, see docs/operating/limits.md.
          resources:
            requests: { cpu: "2", memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: access, mountPath: /access, readOnly: true }
      # Mounted without subPath, which would hide changes.
      volumes:
        - name: access
          configMap: { name: pacioli-access }
        - name: tls
          secret: { secretName: pacioli-tls, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 100Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: pacioli, namespace: pacioli }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: pacioli }
---
apiVersion: v1
kind: Service
metadata: { name: pacioli-backup, namespace: pacioli }
spec:
  clusterIP: None
  # Its metrics matter most while it is not ready.
  publishNotReadyAddresses: true
  selector: { app: pacioli-backup }
  ports:
    - { name: metrics, port: 9301 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: pacioli-backup, namespace: pacioli }
spec:
  serviceName: pacioli-backup
  replicas: 1
  selector:
    matchLabels: { app: pacioli-backup }
  template:
    metadata:
      labels: { app: pacioli-backup }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { app: pacioli }
      containers:
        - name: backup
          image: registry.example.com/pacioli:1
          args:
            - backup
            - --cluster=$(CLUSTER)
            - --addresses=$(ADDRESSES)
            - --follow
            - --keep=30d
            - --metrics=[::]:9301
            - --tls-ca=/tls/ca.pem
            - --tls-cert=/tls/backup.pem
            - --tls-key=/tls/backup.key
            - /data/backup
          envFrom:
            - configMapRef: { name: pacioli }
          ports:
            - { name: metrics, containerPort: 9301 }
          # No readiness probe: it would hold up a change of this pod while the backup fails. Alerts report that.
          livenessProbe:
            httpGet: { path: /livez, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources:
            requests: { cpu: 500m, memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tls, mountPath: /tls, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tls
          secret: { secretName: pacioli-backup-tls, defaultMode: 0440 }
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 500Gi }
