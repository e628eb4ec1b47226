#!/bin/sh
# Prints the database roles that can log in.
exec runuser -u postgres -- psql -XAtc "SELECT rolname FROM pg_roles WHERE rolcanlogin AND NOT rolsuper ORDER BY 1"
