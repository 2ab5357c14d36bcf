# One node. From the root of the repository, or of the installed package: docker build -f scripts/deploy/Dockerfile -t balsa .

FROM node:26-slim AS build
WORKDIR /build
COPY . .
# A repository has all sources, and perhaps an outdated build. The package has the build, and a few sources for its docs.
# The package has no lock file either, so npm would resolve the development tools although it omits them.
# Neither keeps those tools in its manifest: npm would omit the S3 SDK, which is one of them, when a user adds it.
RUN if [ -d src/cli ]; then rm -rf dist && npm ci && node scripts/build.mjs product && npm prune --omit=dev && npm pkg delete devDependencies; else npm pkg delete devDependencies && npm install --omit=dev; fi

FROM node:26-slim
WORKDIR /opt/balsa
COPY --from=build /build/package.json ./
COPY --from=build /build/node_modules ./node_modules
COPY --from=build /build/dist ./dist
RUN chmod +x dist/src/cli/main.js && ln -s /opt/balsa/dist/src/cli/main.js /usr/local/bin/balsa
# The image's own user `node`, by number, so that an orchestrator sees that it is not root.
RUN mkdir /data && chown 1000:1000 /data
USER 1000:1000
VOLUME /data
# A directory in the volume, since a volume's root may hold lost+found and a node needs an empty directory.
ENV NODE_ENV=production BALSA_DATA=/data/node
# Returns large freed buffers to the system (docs/operate/operation.md, "Memory").
ENV MALLOC_MMAP_THRESHOLD_=131072
EXPOSE 8091 9091
ENTRYPOINT ["balsa"]
CMD ["serve"]
