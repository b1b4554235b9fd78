# One party in a container. docs/deploy/services.md says how to use the image. The file of `make package` must be in this folder.
FROM node:26-slim
RUN --mount=type=bind,target=/package npm install --global --prefix /usr/local --offline /package/ecdsa-mpc-*.tgz
USER 1000
WORKDIR /var/lib/ecdsa-mpc
ENTRYPOINT ["node", "--disallow-code-generation-from-strings", "--disable-proto=delete", "--disable-sigusr1", "--no-addons", "/usr/local/bin/ecdsa-mpc"]
