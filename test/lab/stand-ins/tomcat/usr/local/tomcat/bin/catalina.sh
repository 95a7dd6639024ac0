#!/bin/sh
# Runs Debian's Tomcat in /usr/local/tomcat, with its default for every file that is not mounted.
set -e
export CATALINA_HOME=/usr/share/tomcat10 CATALINA_BASE=/usr/local/tomcat
for dir in conf logs temp webapps work; do mkdir -p "$CATALINA_BASE/$dir"; done
cp --no-clobber "$CATALINA_HOME"/etc/* "$CATALINA_BASE/conf"
exec "$CATALINA_HOME/bin/catalina.sh" "$@"
