# PostgreSQL's official image with raft_pg.  See doc/tasks/containers.md.  In the top directory:
#
#     docker build --pull --file doc/examples/docker/Dockerfile --tag raft_pg .

# Any tag that is based on Debian.
ARG POSTGRES_TAG=15-bookworm

FROM postgres:$POSTGRES_TAG AS build
RUN apt-get update && \
    apt-get install -y --no-install-recommends \
        build-essential libicu-dev libmicrohttpd-dev libpq-dev "postgresql-server-dev-$PG_MAJOR=$PG_VERSION"
WORKDIR /source
COPY Makefile raft_pg.control raft_pg--*--*.sql ./
COPY src src
RUN make -j "$(nproc)" && make install DESTDIR=/staged

FROM postgres:$POSTGRES_TAG
RUN apt-get update && apt-get install -y --no-install-recommends libmicrohttpd12 tini && \
    rm -rf /var/lib/apt/lists/*
COPY --from=build /staged/usr /usr
COPY doc/examples/docker/raft-entrypoint.sh /usr/local/bin/

# The official image has this layout from version 18 on.  With it, one mount fits all versions.
ENV PGDATA=/var/lib/postgresql/$PG_MAJOR/docker
VOLUME /var/lib/postgresql

# A fast shutdown, in which a leader switches over.  SIGTERM would wait for all clients to leave.
STOPSIGNAL SIGINT

HEALTHCHECK --interval=5s --timeout=5s --start-period=5m CMD ["raft-entrypoint.sh", "health", "4"]

# Process 1 inherits all orphans, such as those of a health check that was killed.  The postmaster
# would take their failure for the crash of a backend, and end all sessions.
ENTRYPOINT ["tini", "-s", "--", "raft-entrypoint.sh"]
CMD ["postgres"]
