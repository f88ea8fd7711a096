# Three nodes, for clients on this machine: localhost:9092, 9093 and 9094. To let users
# authenticate at localhost:9192, 9193 and 9194, run:
#   docker compose --file config/container/compose-cluster.yaml exec gofka-1 gofka cert renew
#   docker compose --file config/container/compose-cluster.yaml exec gofka-1 gofka user add alice --admin
# No other container can join after the first command. The second command reports that it cannot
# reach these ports or the other nodes, because their addresses work only outside the containers.
name: gofka-cluster
x-node: &node
  # The image that compose.yaml builds.
  image: gofka
  pull_policy: never
  read_only: true
  restart: unless-stopped
  stop_grace_period: 2m
  healthcheck:
    # After a crash, a node can take minutes to recover its logs.
    start_period: 10m

services:
  gofka-1:
    <<: *node
    command:
      - --node.id=0
      - --raft.addr=gofka-1:19093
      - --join=gofka-1:19093,gofka-2:19093,gofka-3:19093
      - --advertised.listeners=PLAINTEXT://localhost:9092
      - --tls.advertised.addr=localhost:9192
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9192:9094
    volumes:
      - data-1:/var/lib/gofka
  gofka-2:
    <<: *node
    command:
      - --raft.addr=gofka-2:19093
      - --join=gofka-1:19093,gofka-2:19093,gofka-3:19093
      - --advertised.listeners=PLAINTEXT://localhost:9093
      - --tls.advertised.addr=localhost:9193
    ports:
      - 127.0.0.1:9093:9092
      - 127.0.0.1:9193:9094
    volumes:
      - data-2:/var/lib/gofka
  gofka-3:
    <<: *node
    command:
      - --raft.addr=gofka-3:19093
      - --join=gofka-1:19093,gofka-2:19093,gofka-3:19093
      - --advertised.listeners=PLAINTEXT://localhost:9094
      - --tls.advertised.addr=localhost:9194
    ports:
      - 127.0.0.1:9094:9092
      - 127.0.0.1:9194:9094
    volumes:
      - data-3:/var/lib/gofka

volumes:
  data-1:
  data-2:
  data-3:
