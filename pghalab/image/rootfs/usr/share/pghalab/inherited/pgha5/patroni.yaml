# /pgha/config/patroni.yaml on pgha5. Patroni starts PostgreSQL, and makes one server the leader.
namespace: pgha
scope: pgha_patroni_cluster
name: pgha5

restapi:
  listen: 0.0.0.0:8008
  connect_address: 192.168.50.14:8008
  certfile: /pgha/certs/node.crt
  keyfile: /pgha/certs/node.key
  cafile: /pgha/certs/ca.crt
  # For changes. Monitoring and load balancers read without a password.
  authentication:
    username: patroni
    password: LAB_PASSWORD

etcd3:
  protocol: https
  cacert: /pgha/certs/ca.crt
  cert: /pgha/certs/node.crt
  key: /pgha/certs/node.key
  hosts:
    - 192.168.50.13:2379
    - 192.168.50.14:2379
    - 192.168.50.10:2379
    - 192.168.50.11:2379
    - 192.168.50.12:2379

# Patroni reads this section only once, when it creates the cluster. Later, change these settings on all servers with
# `patronictl edit-config`.
bootstrap:
  dcs:
    # The leader's key expires after 30 seconds. Then another server takes over.
    ttl: 30
    loop_wait: 10
    retry_timeout: 10
    maximum_lag_on_failover: 1048576
    # Without etcd, the leader continues as long as it reaches all other servers.
    failsafe_mode: true
    # With `true`, no confirmed row is lost in a failover, but each write waits for a replica.
    synchronous_mode: false
    # An old leader that could not be rewound must not win a failover, or the others lose rows.
    check_timeline: true
    postgresql:
      use_pg_rewind: true
      use_slots: true
      parameters:
        archive_command: pgbackrest --stanza=pgha archive-push %p
        archive_mode: true
        archive_timeout: 600s
        hot_standby: true
        # One file for each day of the week. A file is emptied before it is used again, so the disk does not fill.
        # The folder is their own, because Debian rotates the files above it.
        log_directory: /var/log/postgresql/pgha
        log_filename: postgresql-%a.log
        log_rotation_size: 0
        log_truncate_on_rotation: 'on'
        log_line_prefix: '%m [%r] [%p]: [%l-1] user=%u,db=%d,host=%h '
        log_lock_waits: 'on'
        log_min_duration_statement: 500
        logging_collector: 'on'
        max_replication_slots: 10
        # A missing replica must not fill the leader's disk. Choose less than the disk has free.
        max_slot_wal_keep_size: 20GB
        max_wal_senders: 10
        max_wal_size: 1GB
        ssl: 'on'
        ssl_ca_file: /pgha/certs/ca.crt
        ssl_cert_file: /pgha/certs/node.crt
        ssl_key_file: /pgha/certs/node.key
        # Notice within 25 seconds that a client has lost power, and release its locks.
        tcp_keepalives_idle: 10
        tcp_keepalives_interval: 5
        tcp_keepalives_count: 3
        wal_keep_size: 4096
        wal_level: logical
        wal_log_hints: true
      # `hostssl` refuses connections without TLS. HAProxy connects from the address of its server, so any client can
      # appear to be a server. That is why postgres and replicator need a machine's certificate besides their password.
      # The first matching rule decides, so add your own rules at the end.
      pg_hba:
        - local all all peer
        - host all all 127.0.0.1/32 scram-sha-256
        - host replication replicator 127.0.0.1/32 scram-sha-256
        - hostssl all,replication postgres,replicator 192.168.50.13/32 scram-sha-256 clientcert=verify-ca
        - hostssl all,replication postgres,replicator 192.168.50.14/32 scram-sha-256 clientcert=verify-ca
        - hostnossl all,replication postgres,replicator 192.168.50.13/32 reject
        - hostnossl all,replication postgres,replicator 192.168.50.14/32 reject
        - hostssl shop shop 192.168.50.13/32 scram-sha-256
        - hostssl shop shop 192.168.50.14/32 scram-sha-256
        - hostssl shop shop 192.168.50.0/24 scram-sha-256
  initdb:
    - encoding: UTF8
    # Every machine has this locale, and it sorts the same on all of them.
    - locale: C.UTF-8
    - data-checksums
    - auth-local: peer
    - auth-host: scram-sha-256

postgresql:
  listen: 0.0.0.0:5432
  connect_address: 192.168.50.14:5432
  data_dir: /pgdata/17/data
  bin_dir: /usr/lib/postgresql/17/bin
  pgpass: /var/lib/postgresql/patroni.pgpass
  authentication:
    superuser:
      username: postgres
      password: LAB_PASSWORD
      sslmode: verify-full
      sslrootcert: /pgha/certs/ca.crt
      sslcert: /pgha/certs/node.crt
      sslkey: /pgha/certs/node.key
    replication:
      username: replicator
      password: LAB_PASSWORD
      sslmode: verify-full
      sslrootcert: /pgha/certs/ca.crt
      sslcert: /pgha/certs/node.crt
      sslkey: /pgha/certs/node.key
  # A new replica copies the leader. Set no `restore_command` here: if the machine with the backups is down, too, a
  # failover waits for it for minutes.
  create_replica_methods:
    - basebackup
  basebackup:
    checkpoint: fast

# Restarts the machine if Patroni is dead or frozen while PostgreSQL may still accept writes. With `required`, a server
# without a watchdog never becomes the leader.
watchdog:
  mode: automatic
  device: /dev/watchdog
  safety_margin: 5

tags:
  nofailover: false
  noloadbalance: false
  clonefrom: false
  nosync: false
