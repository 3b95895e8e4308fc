# A replica, the backup, a gateway or a feed: see docs/operating/deploy.md. The variables come from `.env`.
#
# Check:
# On the backup's machine, `docker compose exec backup pacioli backup status /data/backup` shows the latest restorable time.
#
# Restart or upgrade:
# For an upgrade, load the new image first. Then run this on one machine at a time. It returns once the
# replica is ready, or fails after about 90 s; then wait until `docker ps` shows `healthy`.
#     curl -fsS --fail-early http://10.0.0.{1,2,3}:9301/readyz && docker compose up -d --force-recreate --wait replica
# It restarts nothing unless all replicas are ready.
#
# Replace a machine:
# Install and configure the new machine, with the old one's address and certificate. Use `recover`, never `format`.
# Also keep the other two running until it is ready. After a resize,
# add the options that it printed, such as `--clients-max=1024`:
#     cd /etc/pacioli && . ./.env
#     docker volume create pacioli-data
#     docker compose run --rm replica recover --cluster=$CLUSTER --replica=$REPLICA --replica-count=3 /data/$REPLICA.pacioli
#     docker compose up -d replica
#
# Restore:
# These are the steps of docs/operating/restore.md, in Bash. First stop your applications, and let
# the backup catch up. Add `--until` or more sources as described there.
# `docker volume inspect pacioli-data` shows a volume's folder as `Mountpoint`.
# 1. On each replica's machine, run `docker compose stop replica`, and move the data file out of `pacioli-data`.
# 2. On the backup's machine, make the three files in `pacioli-backup`:
#     docker compose stop backup
#     old=/data/backup-$(date -u +%FT%H%M%S)
#     docker compose run --rm --entrypoint mv backup -T /data/backup $old
#     docker compose run --rm backup restore --from=$old /data/{0,1,2}.pacioli
# 3. Copy each file into `pacioli-data` on its machine. There, run `chown 1000` on it and `docker compose up -d replica`.
# 4. Once every replica is ready, run `docker compose up -d backup` on the backup's machine, and start your
#    applications.
name: pacioli

x-common: &common
  image: pacioli
  # Built or loaded on this machine. A public image of this name is not ours.
  pull_policy: never
  # A replica listens on its own entry of ADDRESSES.
  network_mode: host
  restart: unless-stopped
  # On SIGTERM a primary hands over, and a data file that was deleted while in use is copied.
  stop_grace_period: 10m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { nofile: 65536 }
  logging: { driver: local }
  healthcheck:
    # The image has no curl.
    test:
      - CMD
      - node
      - -e
      - "fetch('http://${METRICS:?}/readyz').then(async (r) => { console.log(await r.text()); process.exit(r.ok ? 0 : 1); })"
    interval: 10s
    timeout: 5s
    start_period: 1m

services:
  replica:
    <<: *common
    profiles: [replica]
    command:
      - start
      - --addresses=${ADDRESSES:?}
      - --metrics=${METRICS:?}
      - --tls-ca=/tls/ca.pem
      - --tls-cert=/tls/replica-${REPLICA:?}.pem
      - --tls-key=/tls/replica-${REPLICA:?}.key
      - --access=/tls/access.json
      - /data/${REPLICA:?}.pacioli
    # The whole folder: a single mounted file would not follow a rename.
    volumes: ["data:/data", "./tls:/tls:ro"]

  backup:
    <<: *common
    profiles: [backup]
    command:
      - backup
      - --cluster=${CLUSTER:?}
      - --addresses=${ADDRESSES:?}
      - --follow
      - --keep=30d
      - --metrics=${METRICS:?}
      - --tls-ca=/tls/ca.pem
      - --tls-cert=/tls/backup.pem
      - --tls-key=/tls/backup.key
      - /data/backup
    volumes: ["backup:/data", "./tls:/tls:ro"]

  # See docs/gateway.md. Make gateway.pem with `pacioli certificates --client=gateway tls`. web.pem is a certificate that
  # browsers trust.
  gateway:
    <<: *common
    profiles: [gateway]
    command:
      - gateway
      - --cluster=${CLUSTER:?}
      - --addresses=${ADDRESSES:?}
      - --listen=[::]:8443
      - --metrics=${GATEWAY_METRICS:-127.0.0.1:9302}
      - --tls-ca=/tls/ca.pem
      - --tls-cert=/tls/gateway.pem
      - --tls-key=/tls/gateway.key
      - --https-cert=/tls/web.pem
      - --https-key=/tls/web.key
    volumes: ["./tls:/tls:ro"]
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - "fetch('http://${GATEWAY_METRICS:-127.0.0.1:9302}/readyz').then((r) => process.exit(r.ok ? 0 : 1))"
      interval: 10s
      timeout: 5s

  # See docs/feeds.md. Add PACIOLI_FEED_TO and the sink's secret to `.env`, in single quotes, and run
  # `docker volume create pacioli-feed`. For a webhook, add --cursor-file=/data/cursor.
  feed:
    <<: *common
    profiles: [feed]
    command:
      - feed
      - --cluster=${CLUSTER:?}
      - --addresses=${ADDRESSES:?}
      - --metrics=${FEED_METRICS:-127.0.0.1:9303}
      - --tls-ca=/tls/ca.pem
      - --tls-cert=/tls/feed.pem
      - --tls-key=/tls/feed.key
    environment: [PACIOLI_FEED_TO, PGPASSWORD, PACIOLI_WEBHOOK_SECRET]
    volumes: ["feed:/data", "./tls:/tls:ro"]
    healthcheck:
      test:
        - CMD
        - node
        - -e
        - "fetch('http://${FEED_METRICS:-127.0.0.1:9303}/readyz').then((r) => process.exit(r.ok ? 0 : 1))"
      interval: 10s
      timeout: 5s

# External, so that `docker compose down --volumes` cannot delete the ledger.
volumes:
  data: { name: pacioli-data, external: true }
  backup: { name: pacioli-backup, external: true }
  feed: { name: pacioli-feed, external: true }
