# Three nodes on one machine, with TLS and tokens. manual.md in this folder explains its use.

x-node: &node
  image: balsa
  # The service `certificates` builds the image for all of them; no registry has it.
  pull_policy: never
  # Lets a signal stop a node before its handlers are installed: as PID 1 it would ignore the signal.
  init: true
  restart: unless-stopped
  stop_grace_period: 15s
  depends_on:
    certificates: { condition: service_completed_successfully }
  healthcheck:
    # With an agent of its own, the check ignores NODE_USE_ENV_PROXY.
    test:
      - CMD
      - node
      - -e
      - "https.get('https://localhost:8091/readyz', { agent: false }, (r) => process.exit(r.statusCode === 200 ? 0 : 1))"
    interval: 10s
    timeout: 3s
    # Tolerates 30 s: the largest deletion can stall all nodes at once for 10 s.
    retries: 4
    start_period: 10s

x-environment: &environment
  BALSA_HTTP: 0.0.0.0:8091
  BALSA_RAFT: 0.0.0.0:9091
  # Commands that run in the container use these too.
  BALSA_TLS_CERT: /tls/node.crt
  BALSA_TLS_KEY: /tls/node.key
  BALSA_TLS_CA: /tls/ca.crt
  BALSA_PEER_TLS_CERT: /tls/node.crt
  BALSA_PEER_TLS_KEY: /tls/node.key
  BALSA_PEER_TLS_CA: /tls/ca.crt
  # For the health check.
  NODE_EXTRA_CA_CERTS: /tls/ca.crt
  BALSA_TOKENS: required

x-n1: &n1
  <<: *environment
  BALSA_ID: n1
  BALSA_ADVERTISE_HTTP: n1:8091
  BALSA_ADVERTISE_RAFT: n1:9091

services:
  # Creates the CA once, and new node certificates on every run. Running nodes reload them.
  # Only this service sees the CA's key, and each node sees only its own key.
  certificates:
    image: balsa
    pull_policy: build
    build:
      context: ../..
      dockerfile: scripts/deploy/Dockerfile
    user: root
    network_mode: none
    entrypoint: ["/bin/sh", "-ec"]
    command:
      - |
        [ -e /authority/ca.key ] || balsa cert init --dir /authority
        for id in n1 n2 n3; do
          balsa cert node $$id --host $$id --dir /authority --yes
          install -o 1000 -g 1000 -m 600 /authority/node-$$id.key /tls/$$id/node.key
          install -m 644 /authority/node-$$id.crt /tls/$$id/node.crt
          install -m 644 /authority/ca.crt /tls/$$id/ca.crt
        done
    volumes: ["authority:/authority", "n1-tls:/tls/n1", "n2-tls:/tls/n2", "n3-tls:/tls/n3"]
  # Run once, manually: bootstraps the cluster on n1's volume, and prints the first token. Until a token exists, the
  # node listens only on loopback, at a random port. No other service bootstraps: after losing its volume, n1 would
  # create a second cluster.
  begin:
    <<: *node
    profiles: [begin]
    restart: "no"
    entrypoint: ["/bin/sh", "-ec"]
    command:
      - |
        balsa serve --bootstrap --http 127.0.0.1:0 --tokens accepted >&2 &
        until balsa token list --data /data/node >/dev/null 2>&1; do kill -0 $$!; sleep 1; done
        balsa token create ops --admin --data /data/node
        kill $$!
        wait $$!
    environment: *n1
    volumes: ["n1:/data", "n1-tls:/tls:ro"]
  n1:
    <<: *node
    environment:
      <<: *n1
      # The node to rejoin through if n1's volume was lost.
      BALSA_JOIN: ${N1_JOIN:-}
    ports: ["127.0.0.1:8091:8091"]
    volumes: ["n1:/data", "n1-tls:/tls:ro"]
  n2:
    <<: *node
    environment:
      <<: *environment
      BALSA_ID: n2
      BALSA_ADVERTISE_HTTP: n2:8091
      BALSA_ADVERTISE_RAFT: n2:9091
      BALSA_JOIN: https://n1:8091
    ports: ["127.0.0.1:8092:8091"]
    volumes: ["n2:/data", "n2-tls:/tls:ro"]
  n3:
    <<: *node
    environment:
      <<: *environment
      BALSA_ID: n3
      BALSA_ADVERTISE_HTTP: n3:8091
      BALSA_ADVERTISE_RAFT: n3:9091
      BALSA_JOIN: https://n1:8091
    ports: ["127.0.0.1:8093:8091"]
    volumes: ["n3:/data", "n3-tls:/tls:ro"]

volumes:
  n1:
  n2:
  n3:
  authority:
  n1-tls:
  n2-tls:
  n3-tls:
