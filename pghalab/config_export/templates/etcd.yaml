# /pgha/config/etcd.yaml on {{name}}. etcd stores which server is the leader.
name: {{name_yaml}}
initial-cluster: "{{initial_cluster}}"
initial-cluster-token: pgha-token
data-dir: /pgha/data/etcd
# For a member that replaces a lost one, write `existing`.
initial-cluster-state: new
initial-advertise-peer-urls: "https://{{address}}:2380"
listen-peer-urls: "https://{{address}}:2380"
listen-client-urls: "https://{{address}}:2379,https://127.0.0.1:2379"
advertise-client-urls: "https://{{address}}:2379"
# For monitoring: curl http://localhost:2381/metrics
listen-metrics-urls: "http://127.0.0.1:2381"

# Accept only members and clients with a certificate of your authority. This replaces a password.
peer-transport-security: &tls
  cert-file: /pgha/certs/node.crt
  key-file: /pgha/certs/node.key
  trusted-ca-file: /pgha/certs/ca.crt
  client-cert-auth: true
client-transport-security: *tls

# Delete old values after an hour. Patroni writes every few seconds, and at 2 GB etcd accepts no more writes.
auto-compaction-mode: periodic
auto-compaction-retention: "1"
