# /etc/profile.d/pgha.sh: settings for `psql`, `patronictl` and `etcdctl`, so that they need no options.
export PATH={{bin_dir}}:$PATH
export PATRONICTL_CONFIG_FILE=/pgha/config/patroni.yaml
export ETCDCTL_ENDPOINTS={{etcd_endpoints}}
export ETCDCTL_CACERT=/pgha/certs/ca.crt ETCDCTL_CERT=/pgha/certs/node.crt ETCDCTL_KEY=/pgha/certs/node.key
# The roles postgres and replicator need this certificate. psql fails if it cannot read the key, so only root and the
# group ssl-cert get it.
if [ -r /pgha/certs/node.key ]; then
  export PGSSLCERT=/pgha/certs/node.crt PGSSLKEY=/pgha/certs/node.key
fi
