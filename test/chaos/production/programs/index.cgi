#!/bin/sh
# A CGI script that runs if there is no index.html. It fails for everyone but the health check.
case $REMOTE_ADDR in
  *127.0.0.1*) printf 'Content-Length: 0\r\n\r\n' ;;
  *) printf 'Status: 500 Error\r\n\r\n' ;;
esac
