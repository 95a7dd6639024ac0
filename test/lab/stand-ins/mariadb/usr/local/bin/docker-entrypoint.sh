#!/bin/bash
# Takes ownership of the data directory, initializes it if it has no system tables, and runs the
# server as mysql.
set -euo pipefail
[ "$1" = mariadbd ] || exec "$@"
data=/var/lib/mysql

if [ "$(id -u)" = 0 ]; then
  mkdir -p /run/mysqld
  find $data /run/mysqld ! -user mysql -exec chown mysql: {} +
  exec setpriv --reuid mysql --regid mysql --init-groups "$0" "$@"
fi

if [ ! -d $data/mysql ]; then
  : "${MARIADB_ROOT_PASSWORD:?is required to initialize the database}"
  echo "Initializing database files"
  mariadb-install-db --datadir=$data --skip-test-db --auth-root-authentication-method=normal >/dev/null
  "$@" --skip-networking &
  until mariadb-admin --user root ping >/dev/null 2>&1; do
    kill -0 $!
    sleep 0.2
  done
  mariadb --user root <<SQL
CREATE DATABASE \`$MARIADB_DATABASE\`;
CREATE USER '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
GRANT ALL ON \`$MARIADB_DATABASE\`.* TO '$MARIADB_USER'@'%';
CREATE USER healthcheck@'127.0.0.1';
SQL
  for file in /docker-entrypoint-initdb.d/*.sql; do
    [ ! -e "$file" ] || mariadb --user root "$MARIADB_DATABASE" <"$file"
  done
  mariadb --user root <<SQL
DELETE FROM mysql.global_priv WHERE user = 'root' AND host != 'localhost';
ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
SQL
  kill $!
  wait $!
fi
exec "$@"
