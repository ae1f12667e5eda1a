# shellcheck shell=sh disable=SC2034
# PostgreSQL's major version and its paths. node_programs/paths.py has the same values for Python.
pg_major=17
pg_bin=/usr/lib/postgresql/$pg_major/bin
# The tutorial's path, a symlink to Debian's.
pg_bin_link=/usr/pgsql-$pg_major/bin
pgdata_parent=/pgdata/$pg_major
pgdata=$pgdata_parent/data
