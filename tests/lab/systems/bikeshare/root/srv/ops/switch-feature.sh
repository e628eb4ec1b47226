#!/bin/sh
# Turns a feature of the rental API on or off. The workers notice within ten seconds.
exec etcdctl --endpoints=http://ops1:2379 put "/bikeshare/features/$1" "$2"
