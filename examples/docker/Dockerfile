# One party in a container. docs/deploy/services.md says how to use the image. The file of `make package` must be in this folder.
FROM node:24-slim
RUN --mount=type=bind,target=/package npm install --global --offline /package/ecdsa-mpc-*.tgz
USER 1000
WORKDIR /var/lib/ecdsa-mpc
ENTRYPOINT ["ecdsa-mpc"]
