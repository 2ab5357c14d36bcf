# Three nodes on one machine, secured by one secret. README.md in this folder explains its use.

x-node: &node
  build:
    context: ../..
    dockerfile: scripts/deploy/Dockerfile
  command: serve --auto balsa
  environment:
    BALSA_SECRET: ${BALSA_SECRET:?set it to the output of balsa secret}
    BALSA_PEER: n1:8091,n2:8091,n3:8091
    # Includes loopback, for the health check and for commands that run in the container.
    BALSA_HTTP: 0.0.0.0:8091
    # The same as stop_grace_period.
    BALSA_GRACE_PERIOD: 40s
  # Lets a signal stop a node before its handlers are installed: as PID 1 it would ignore the signal.
  init: true
  restart: unless-stopped
  stop_grace_period: 40s
  healthcheck:
    # With an agent of its own, the check ignores NODE_USE_ENV_PROXY.
    test:
      - CMD
      - node
      - -e
      - "https.get('https://127.0.0.1:8091/readyz', { agent: false, rejectUnauthorized: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"
    interval: 5s
    timeout: 3s
    # Tolerates 30 s: the largest deletion can stall all nodes at once for 10 s.
    retries: 7
    # A node may wait 30 s for its network before it listens.
    start_period: 60s

services:
  n1: { <<: *node, ports: ["127.0.0.1:8091:8091"], volumes: ["n1:/data"] }
  n2: { <<: *node, ports: ["127.0.0.1:8092:8091"], volumes: ["n2:/data"] }
  n3: { <<: *node, ports: ["127.0.0.1:8093:8091"], volumes: ["n3:/data"] }

volumes:
  n1:
  n2:
  n3:
