# Three nodes: docker compose -f cmake/packaging/compose.yaml up
#
# Containers reach the brokers through the listener INNER, at quorate-1:19092. Programs on the Docker host use the
# listener OUTER, at localhost:9092. The status page is at http://localhost:9404/.
x-node: &node
  image: quorate
  build:
    context: ../..
    dockerfile: cmake/packaging/Dockerfile
  restart: on-failure
  stop_grace_period: 40s

x-variables: &variables
  CLUSTER_ID: quorate-compose
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@quorate-1:9093,2@quorate-2:9093,3@quorate-3:9093
  KAFKA_LISTENERS: INNER://:19092,OUTER://:9092,CONTROLLER://:9093
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: INNER:PLAINTEXT,OUTER:PLAINTEXT,CONTROLLER:PLAINTEXT
  KAFKA_INTER_BROKER_LISTENER_NAME: INNER
  KAFKA_CONTROLLER_LISTENER_NAMES: CONTROLLER

services:
  quorate-1:
    <<: *node
    hostname: quorate-1
    ports: ["127.0.0.1:9092:9092", "127.0.0.1:9404:9404"]
    volumes: ["data-1:/var/lib/quorate"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: "1"
      KAFKA_ADVERTISED_LISTENERS: INNER://quorate-1:19092,OUTER://localhost:9092
  quorate-2:
    <<: *node
    hostname: quorate-2
    ports: ["127.0.0.1:9192:9092", "127.0.0.1:9405:9404"]
    volumes: ["data-2:/var/lib/quorate"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: "2"
      KAFKA_ADVERTISED_LISTENERS: INNER://quorate-2:19092,OUTER://localhost:9192
  quorate-3:
    <<: *node
    hostname: quorate-3
    ports: ["127.0.0.1:9292:9092", "127.0.0.1:9406:9404"]
    volumes: ["data-3:/var/lib/quorate"]
    environment:
      <<: *variables
      KAFKA_NODE_ID: "3"
      KAFKA_ADVERTISED_LISTENERS: INNER://quorate-3:19092,OUTER://localhost:9292

volumes:
  data-1:
  data-2:
  data-3:
