# /etc/profile.d/pgha.sh: settings for `psql`, `patronictl` and `etcdctl`, so that they need no options.
export PATH=/usr/lib/postgresql/17/bin:$PATH
export PATRONICTL_CONFIG_FILE=/pgha/config/patroni.yaml
export ETCDCTL_ENDPOINTS=https://192.168.50.13:2379,https://192.168.50.14:2379,https://192.168.50.10:2379,https://192.168.50.11:2379,https://192.168.50.12:2379
export ETCDCTL_CACERT=/pgha/certs/ca.crt ETCDCTL_CERT=/pgha/certs/node.crt ETCDCTL_KEY=/pgha/certs/node.key
# The roles postgres and replicator need this certificate. psql fails if it cannot read the key, so only root and the
# group ssl-cert get it.
if [ -r /pgha/certs/node.key ]; then
  export PGSSLCERT=/pgha/certs/node.crt PGSSLKEY=/pgha/certs/node.key
fi
