# A cluster of three on one machine, to try out: three NATS servers with JetStream, and a node beside each. In the workspace:
#
#   export NATS_USER=glomers NATS_PASSWORD=secret NATS_ROUTE_PASSWORD=another
#   export HOST=$PWD/target/debug/host PLUGIN=$PWD/plugins/lin-kv.wasm
#   docker compose -f host/docs/cluster/compose.yaml up --detach
#   host cluster status
#   host call n1 '{"type":"write","key":1,"value":2}'
#
# On real machines each has one server and one node.

x-server: &server
  image: nats:alpine
  environment: [NATS_PASSWORD, NATS_ROUTE_PASSWORD, "NATS_ROUTE_ADDRESS=0.0.0.0:6222"]
  volumes:
    - ./nats.conf:/nats.conf:ro
  entrypoint:
    - sh
    - -c
    - |
      route=nats://route:$$NATS_ROUTE_PASSWORD
      export NATS_ROUTES="[$$route@s1:6222,$$route@s2:6222,$$route@s3:6222]"
      # These addresses are the container's. Only the port below is published, on the loopback interface.
      exec nats-server --config /nats.conf --store_dir /data --name "$$(hostname)" --addr 0.0.0.0

x-node: &node
  # Its C library must not be older than that of the machine where the host was compiled.
  image: debian:stable-slim
  volumes:
    - ${HOST:?the program to run}:/usr/local/bin/host:ro
    - ${PLUGIN:?the plugin to run}:/plugin.wasm:ro
  restart: on-failure

services:
  s1:
    <<: *server
    hostname: s1
    ports: ["127.0.0.1:4222:4222"]
  s2:
    <<: *server
    hostname: s2
  s3:
    <<: *server
    hostname: s3
  n1:
    <<: *node
    environment: [NATS_USER, NATS_PASSWORD, "NATS_URL=nats://s1,nats://s2,nats://s3"]
    command: host serve --plugin /plugin.wasm --node n1 --nodes n1,n2,n3 --data /var/lib/glomers
  n2:
    <<: *node
    environment: [NATS_USER, NATS_PASSWORD, "NATS_URL=nats://s2,nats://s3,nats://s1"]
    command: host serve --plugin /plugin.wasm --node n2 --nodes n1,n2,n3 --data /var/lib/glomers
  n3:
    <<: *node
    environment: [NATS_USER, NATS_PASSWORD, "NATS_URL=nats://s3,nats://s1,nats://s2"]
    command: host serve --plugin /plugin.wasm --node n3 --nodes n1,n2,n3 --data /var/lib/glomers
