#!/bin/sh
# Deletes one family of cached keys. The API fills them in again from the database.
redis-cli -h app1 --scan --pattern "$1:*" | xargs -r redis-cli -h app1 unlink
