# What a login shell of root or postgres on a node needs.
# shellcheck source=early/usr/local/lib/pghalab/postgresql.sh
. /usr/local/lib/pghalab/postgresql.sh
# PostgreSQL's own programs come first: in /usr/bin the same names lead to a script that takes five times as long.
PATH=/usr/local/sbin:/usr/local/bin:$pg_bin_link:/usr/sbin:/usr/bin:/sbin:/bin
export PATH
export PGDATA=$pgdata
unset pg_major pg_bin pg_bin_link pgdata_parent pgdata
export EDITOR=edit-yaml
# Terminals scroll back by themselves; a pager would wait for a key, and what it draws tells nobody what was printed.
export PAGER=cat
export ETCDCTL_API=3
export LANG=C.UTF-8
# The threads of etcd wake each other. With one thread, an idle lab needs a quarter less of the processor.
export GOMAXPROCS=1
# `sudo -E -u postgres /bin/bash -l` leaves postgres in root's home, where it can write nothing.
if [ ! -w . ] && [ -O /var/lib/postgresql ]; then
    cd /var/lib/postgresql || true
fi
