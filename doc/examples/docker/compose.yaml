# Three nodes on one machine.  See doc/tasks/containers.md.

name: raft_pg

x-environment: &environment
  POSTGRES_DB: app
  POSTGRES_PASSWORD: ${POSTGRES_PASSWORD:?give the password of the superuser}
  RAFT_MEMBERS: a,b,c
  RAFT_PASSWORD: ${RAFT_PASSWORD:?give the password with which the nodes connect to each other}
  RAFT_RELAY_ROLES: app_user
  APP_PASSWORD: ${APP_PASSWORD:?give the password of app_user}

x-node: &node
  build:
    context: ../../..
    dockerfile: doc/examples/docker/Dockerfile
    pull: true
  restart: unless-stopped
  shm_size: 256m
  stop_grace_period: 1m

services:
  a:
    <<: *node
    environment:
      <<: *environment
      RAFT_NODE: a
    ports: ["127.0.0.1:5433:5432"]
    volumes: ["data-a:/var/lib/postgresql", "./initdb:/docker-entrypoint-initdb.d:ro"]

  b:
    <<: *node
    environment:
      <<: *environment
      RAFT_NODE: b
    ports: ["127.0.0.1:5434:5432"]
    volumes: ["data-b:/var/lib/postgresql", "./initdb:/docker-entrypoint-initdb.d:ro"]

  c:
    <<: *node
    environment:
      <<: *environment
      RAFT_NODE: c
    ports: ["127.0.0.1:5435:5432"]
    volumes: ["data-c:/var/lib/postgresql", "./initdb:/docker-entrypoint-initdb.d:ro"]

# Compose would take a name of one letter for a drive of Windows.
volumes:
  data-a:
  data-b:
  data-c:
