# Three nodes on one machine, to try things out or for a test environment. Both secrets are yours to choose:
#
#   export JETTRA_CLUSTER_SECRET=$(openssl rand -hex 32) JETTRA_ADMIN_PASSWORD=…
#   docker compose -f packaging/compose.yaml up --detach
#
# It uses the release's image, which `docker load` must have read, or the one that JETTRA_IMAGE names. In a checkout,
# `up --build` compiles the image instead.
x-node: &node
  image: ${JETTRA_IMAGE:-localhost/jettradb:0.8.0}
  build: { context: .., dockerfile: packaging/Dockerfile }
  # With on-failure, the nodes would not start after a reboot.
  restart: unless-stopped
  stop_grace_period: 10s

x-environment: &environment
  JETTRA_DISTRIBUTED: "true"
  # A cluster is created only when all three volumes are empty.
  JETTRA_BOOTSTRAP_EXPECT: "3"
  JETTRA_PEERS: http://node1:8080,http://node2:8080,http://node3:8080
  JETTRA_MONGO_PORT: "27017"
  JETTRA_CLUSTER_SECRET: ${JETTRA_CLUSTER_SECRET:?choose one, such as the output of openssl rand -hex 32}
  JETTRA_ADMIN_PASSWORD: ${JETTRA_ADMIN_PASSWORD:?choose one of 8 characters or more}

services:
  node1:
    <<: *node
    hostname: node1
    ports: ["8080:8080", "127.0.0.1:27080:27017"]
    volumes: ["node1:/data"]
    environment:
      <<: *environment
      JETTRA_NODE_ID: node1
      JETTRA_ADVERTISE_URL: http://node1:8080
  node2:
    <<: *node
    hostname: node2
    ports: ["8081:8080", "127.0.0.1:27081:27017"]
    volumes: ["node2:/data"]
    environment:
      <<: *environment
      JETTRA_NODE_ID: node2
      JETTRA_ADVERTISE_URL: http://node2:8080
  node3:
    <<: *node
    hostname: node3
    ports: ["8082:8080", "127.0.0.1:27082:27017"]
    volumes: ["node3:/data"]
    environment:
      <<: *environment
      JETTRA_NODE_ID: node3
      JETTRA_ADVERTISE_URL: http://node3:8080

volumes:
  node1:
  node2:
  node3:
