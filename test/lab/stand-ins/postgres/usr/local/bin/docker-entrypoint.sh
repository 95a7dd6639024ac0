#!/bin/bash
# Initializes an empty data directory, and runs the server as postgres. As in the original image,
# the password is set only then, and only connections from other hosts need it.
set -euo pipefail
[ "$1" = postgres ] || exec "$@"

# Since version 18, the original image does not initialize its directory beside older data.
for old in /var/lib/postgresql /var/lib/postgresql/data; do
  if [ ! -s "$PGDATA/PG_VERSION" ] && [ -s "$old/PG_VERSION" ]; then
    echo "$old has the data of PostgreSQL $(cat "$old/PG_VERSION")" >&2
    exit 1
  fi
done

if [ "$(id -u)" = 0 ]; then
  mkdir -p "$PGDATA" /run/postgresql
  find "$PGDATA" /run/postgresql ! -user postgres -exec chown postgres: {} +
  chmod 700 "$PGDATA"
  exec setpriv --reuid postgres --regid postgres --init-groups "$0" "$@"
fi

if [ ! -s "$PGDATA/PG_VERSION" ]; then
  : "${POSTGRES_PASSWORD:?is required to initialize the database}"
  user=${POSTGRES_USER:-postgres}
  database=${POSTGRES_DB:-$user}
  initdb --no-sync --auth trust --username "$user" --pwfile <(echo "$POSTGRES_PASSWORD")
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  echo "unix_socket_directories = '${PGHOST:-/run/postgresql}'" >>"$PGDATA/postgresql.conf"
  [ "$database" = postgres ] || postgres --single -F postgres <<<"CREATE DATABASE \"$database\""
fi
exec "$@"
