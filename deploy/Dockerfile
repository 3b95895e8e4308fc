# The image of a replica or the backup. From the project's folder:
#   docker build -f deploy/Dockerfile -t pacioli .
# docs/operating/deploy.md says how to run it.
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
