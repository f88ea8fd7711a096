# One node, for clients on this machine: localhost:9092. To let users authenticate at
# localhost:9094, run:
#   docker compose --file config/container/compose.yaml exec gofka gofka user add alice --admin
name: gofka
services:
  gofka:
    image: gofka
    build:
      context: ../..
      dockerfile: config/container/Containerfile
    command:
      - --advertised.listeners=PLAINTEXT://localhost:9092
      - --tls.advertised.addr=localhost:9094
      # Inside the container, a browser on this machine looks like a remote client. Other machines
      # cannot reach the port.
      - --console.access=localhost
      - --console.changes=all
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:9094:9094
      - 127.0.0.1:8080:8080
    volumes:
      - data:/var/lib/gofka
    read_only: true
    restart: unless-stopped
    stop_grace_period: 2m
    healthcheck:
      # After a crash, a node can take minutes to recover its logs.
      start_period: 10m

volumes:
  data:
