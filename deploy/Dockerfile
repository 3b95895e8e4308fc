# The image of a replica or the backup. From the project's folder:
#   docker build -f deploy/Dockerfile -t pacioli .
# docs/operating/deploy.md says how to run a cluster.
#
# By default, the image runs one server that admits only clients with a certificate. Make the certificates on your own
# machine, here for a server at 10.0.0.1:
#     pacioli certificates --hosts=10.0.0.1 tls
# Copy ca.pem, replica.pem and replica.key to /etc/pacioli/tls/ on the server, and run there:
#     chown 1000 /etc/pacioli/tls/*
#     docker run --rm -v pacioli-data:/data pacioli format --cluster=7 /data/0.pacioli
#     docker run -d --stop-timeout 600 -v pacioli-data:/data -v /etc/pacioli/tls:/tls:ro -p 3001:3001 pacioli
# Clients connect with ca.pem, client.pem and client.key.
FROM node:26-bookworm AS build
WORKDIR /source
COPY . .
RUN npm run build \
  && npm pack --pack-destination /tmp \
  && mkdir /app && cd /app \
  && npm install --omit=dev --no-audit --no-fund /tmp/pacioli-*.tgz

FROM node:26-bookworm-slim
COPY --from=build /app /app
RUN mkdir /data && chown node:node /data
ENV PATH=/app/node_modules/.bin:$PATH
USER node
VOLUME /data
EXPOSE 3001
ENTRYPOINT ["node", "/app/node_modules/pacioli/scripts/pacioli.mjs"]
# A single server, which admits only clients with a certificate from the CA that is mounted in /tls.
CMD ["start", "--addresses=[::]:3001", \
  "--tls-ca=/tls/ca.pem", "--tls-cert=/tls/replica.pem", "--tls-key=/tls/replica.key", \
  "/data/0.pacioli"]
