id: builtin
title: PostgreSQL high availability
credit: Follows “Postgres High Availability with Patroni Training” by Jorge Torralba, postgressolutions.com
parts:
  build: Build it
  break: Break it
  run: Run it
  diagnose: Diagnose it
  migrate: Migrate and recover
  alone: On your own
routes:
  build:
    title: Build it yourself
    summary: From empty machines to a failover
    lessons: [welcome, quorum, image, deploy, names, folders, etcd-config, etcd-start, patroni-config, leader, replicas,
      pg-hba, replication, switchover, failover, member, looking-back]
    then: alone
  evening:
    title: One evening
    summary: The lessons that matter most
    lessons: [first-failure, switchover, failover, lost-rows, two-servers, backup, maintenance]
    night: power-cut
  inherit:
    title: I inherit a cluster
    summary: What to check, and what to do at night
    lessons: [inherited-cluster, switchover, clients, why-it-failed-over, lag, hanging, rewind-fails, backup]
    night: gocardless
  teach:
    title: I teach on Monday
    summary: The failures that an audience remembers
    lessons: [welcome, quorum, switchover, failover, lost-rows, two-servers, backup]
questions:
  How do I run two data centres, and come back?: data-centres
  Why did the cluster fail over last night?: why-it-failed-over
  How do subscribers and Debezium survive a failover?: subscribers
  Why does Patroni refuse a server, with "system ID mismatch"?: answers-system-id
  How do I restore the whole cluster?: all-servers-lost
  How do I restore a dropped table?: backup
  Which replica leads next, and can I choose it?: answers-next
  How do I change the password of the replication user?: answers-password
  Why are queries on a replica cancelled?: answers-cancelled
  How do I delay a replica?: answers-delayed
  How do I chain replicas, or cascade them?: answers-chain
  Why are text indexes wrong after a new operating system?: answers-collation
  The disk is full. Why is there no failover?: answers-full-disk
  What changes if a server gets a new address?: member
  How many rows can a failover lose?: lost-rows
  How do I prevent a split brain?: two-servers
  What if etcd loses its majority for good?: loss-majority
  Why are the replicas refused, although pg_hba allows all?: hba-trap
  How do applications find the leader, also with Java?: clients
  How do I change a setting, such as max_connections?: maintenance
  How do I patch or reboot the servers?: maintenance
  How do I restart or update Patroni, with maintenance mode?: maintenance
  How do I turn on TLS and passwords?: secure
  How do I renew a certificate?: secure-expiry
  How do I build this on three real machines?: own-machines
  Which values need an alert?: own-machines
  Why does PostgreSQL not start, or show "start failed"?: faults
  How do I take over an existing server?: existing-server
  How do I get from PostgreSQL 17 to 18?: major-upgrade
  What do I check in a cluster that I did not build?: inherited-cluster
  How do I add a server?: more-servers
  What if PostgreSQL hangs?: hanging
  Why does a switchover hang, or end with an unknown status?: hang-switchover
  What if pg_rewind fails?: rewind-fails
  Why does a replica's lag keep growing?: lag
  Why does pg_wal fill the disk, and how do I free the space?: lag-slot
  Does my application survive a failover?: application
  What does each failure cost, as a table for my boss?: back-table
failures:
  Your first failover:
    measured_by: first-measure
    setting: "`ttl`"
  A planned switchover:
    measured_by: switchover-measure
    setting: a client that finds the new leader by itself
  The leader crashes:
    measured_by: failover-measure
    setting: "`ttl`"
  etcd loses its majority:
    measured_by: quorum-outage
    setting: "`failsafe_mode`"
  The leader is cut off, then crashes:
    measured_by: lost-count
    setting: "`synchronous_mode`"
  The leader is cut off, then crashes, in synchronous mode:
    measured_by: lost-count-sync
    setting: "`ttl`"
  A split brain, because only Patroni is killed:
    measured_by: two-count
    setting: a watchdog, or a proxy that asks Patroni
  The leader's machine fails, with etcd's leader:
    measured_by: loss-measure
    setting: "`ttl`"
  The leader cannot reach etcd:
    measured_by: loss-measure-cut
    setting: "`failsafe_mode`"
  etcd is cut off, then wiped, in failsafe mode:
    measured_by: loss-count
    setting: "`failsafe_mode`, if the leader reaches every member"
  A switchover, through HAProxy:
    measured_by: clients-outages
    outage: '^ *haproxy +\| +([\d:.]+)'
    setting: HAProxy's `inter` and `fall`
  A switchover, through PgBouncer:
    measured_by: clients-outages
    outage: '^ *pgbouncer +\| +([\d:.]+)'
    setting: "`server_login_retry`"
  A power cut of 45 s, through HAProxy:
    measured_by: clients-power
    outage: '^ *haproxy +\| +([\d:.]+)'
    setting: "`ttl`"
  A power cut of 45 s, if HAProxy keeps its sessions:
    measured_by: clients-power
    outage: '^ *no-shutdown +\| +([\d:.]+)'
    setting: "`on-marked-down shutdown-sessions`"
  A table is dropped:
    measured_by: backup-count
    setting: a backup with its WAL archive, and practice
  A setting needs a restart:
    measured_by: week-measure
    setting: the replicas first, then a switchover
  The leader crashes in maintenance mode:
    measured_by: week-measure-pause
    setting: "`patronictl resume` right after the work"
  TLS is turned on:
    measured_by: secure-measure
    setting: one member at a time
  PostgreSQL hangs on the leader:
    measured_by: hang-count
    setting: a time limit in the client
  PostgreSQL does not stop for a switchover:
    measured_by: hang-count-switchover
    setting: how soon you end the program that it waits for
  Patroni restarts a server that it has taken over:
    measured_by: existing-measure
    setting: the time that PostgreSQL needs to stop and start
  A major upgrade:
    measured_by: upgrade-measure
    setting: "`pg_upgrade --link`, and a rehearsal"
  The first site is lost:
    measured_by: sites-takeover
    setting: the lag between the sites, and the time to decide
  A planned return to the first site:
    measured_by: sites-count
    setting: the time between demotion and promotion
  All servers are lost:
    measured_by: lost-all-count
    setting: "`archive_timeout`, and the time to restore"
recipes:
  switchover: [switchover-replicas, switchover-pgha2]
  start-a-copy: [rewind-copy, rewind-open]
  rescue-rows: [rewind-rescue]
  reinit: [rewind-reinit]
  new-server: [servers-login, servers-file, servers-start, servers-list]
  takeover: [existing-role, existing-generate, existing-config, existing-slot, existing-patroni, existing-restart,
    existing-replica]
  major-upgrade: [upgrade-copy, upgrade-rehearse, upgrade-prepare, upgrade-stop, upgrade-stop-replica, upgrade-run,
    upgrade-keys, upgrade-new, upgrade-replica, upgrade-statistics]
  major-upgrade-back: [upgrade-stop-new, upgrade-back]
answer_names:
  pgha_patroni_cluster: CLUSTER
  /pgha/pgha_patroni_cluster: /NAMESPACE/CLUSTER
  /pgha/shop: /NAMESPACE/CLUSTER
  --stanza=pgha: --stanza=STANZA
  192.168.50.0/24: NETWORK
  bubba: APP_USER
  /pgdata/17/data: DATA_DIR
  /pgha/data/restored: COPY_DIR
  /pgha/data/etcd: ETCD_DATA_DIR
  /pgha/certs: CERT_DIR
  /pgha/config: CONFIG_DIR
  /pgha/config/etcd.yaml: ETCD_YAML
  /pgha/config/patroni.yaml: PATRONI_YAML
  /var/log/patroni/patroni.log: PATRONI_LOG
  $ENDPOINTS: ETCD1:2379,ETCD2:2379,ETCD3:2379
  -t writes: -t TABLE
  -h pgha5 -p 5000: -h PROXY_HOST -p 5000
  -h pgha5 -p 5001: -h PROXY_HOST -p 5001
  -h pgha5 -p 6432: -h POOL_HOST -p 6432
  user=replicator replication=true: user=REPLICATION_USER replication=true
  -noout -in /pgha/certs/node.crt: -noout -in CERT_FILE
  silent_replica: REPLICA
  powerless_leader: OLD_LEADER_HOST
  failsafe_leader: SERVER
  hanging_leader: OLD_LEADER
  diverged_leader: OLD_LEADER
  last_good_moment: "'TIME'"
  lost_member: ID
  last_revision: REVISION
placeholders:
  ALL_HOSTS: the addresses of all servers, with commas between them
  API_URL: that server's Patroni, such as https://10.0.0.11:8008, or http:// without TLS
  APP_USER: the application's role
  BIN_DIR: "`bin_dir` in patroni.yaml"
  CERT_FILE: the machine's certificate
  CLUSTER: the name in the heading of `patronictl list`
  COPY_DIR: a new directory with room for the whole database, which `postgres` may create
  DATABASE: the name of the database
  DATA_DIR: "`data_dir` in patroni.yaml"
  ETCD_DATA_DIR: "`data-dir` in etcd.yaml"
  ETCD_MEMBER: the name of the lost member
  ETCD_YAML: the path of etcd's configuration file
  HBA_FILE: the path of pg_hba.conf, usually in the data directory
  LEADER: the leader's name in `patronictl list`
  LEADER_HOST: the leader's Host in `patronictl list`
  MEMBER_HOST: the address of the lost member
  MEMBER_ID: its first column in `etcdctl member list`
  NETWORK: the addresses of the clients, such as 10.0.1.0/24
  OLD_LEADER: the name of the server that was the leader before
  OLD_LEADER_HOST: the address of the lost leader
  OTHER_REPLICA: the name of each further replica
  PATRONI_SETTING: the name of a setting of Patroni, such as synchronous_mode
  PATRONI_YAML: the path of Patroni's configuration file
  PEER_URL: "`initial-advertise-peer-urls` in its etcd.yaml"
  PGPASS_FILE: "`pgpass` in patroni.yaml, by default ~/pgpass"
  PG_LOG: the newest file in PostgreSQL's `log_directory`
  POOL_HOST: the address of PgBouncer
  REPLICA: the replica's name in `patronictl list`
  REPLICATION_USER: the role with which the replicas log in
  REVISION: the highest revision that the previous command prints
  SAVE_DIR: a new directory, such as ~/before-change
  SETTING: the name of a setting of PostgreSQL, in lower case
  SLOT: the name of the slot
  STANZA: the cluster's name in pgbackrest.conf
  TABLE: the table with its schema, such as public.orders
  TIME: a moment with its zone, such as 2026-03-01 14:30:00+01:00
  TIMELINE: the leader's TL in `patronictl list`
  UNLOGGED_TABLE: an unlogged table whose rows you need
  VALUE: the new value
sheet:
  Patroni:
    Which server is the leader? Every patronictl needs this -c, or PATRONICTL_CONFIG_FILE: leader-list
    Is each replica streaming, on the leader's timeline?: "failover-list: patronictl"
    Which settings do all servers share?: "hba-show-config: patronictl … show-config"
    When did the leader change?: switchover-history
    What is this server's role, even without etcd?: "back-ports: curl -s localhost:8008"
    Which versions are installed?: deploy-versions
  etcd:
    Which member is the leader, and do all answer?: "etcd-status: etcdctl --write-out"
    Does this member have a leader?: "quorum-read: etcdctl"
    Find the ID of a member: member-list
    Is the disk fast enough? Then the first count is at least 99 % of the second: own-disk
  Replication:
    Which replicas are connected, and are they synchronous?: replication-senders
    Is this server a primary? Then it prints f: "loss-list: psql"
    May this new server replicate from the leader?: servers-login
    "On the leader: where is the WAL of a replica waiting?": lag-stages
    "On a replica: why has replay stopped?": lag-startup
    Which slot keeps WAL on the leader?: "lag-measure: psql"
    "Before Patroni takes a server over: which logical slots exist?": "existing-slot: psql"
    "On a replica: is the subscriber's slot synced, and no longer temporary?": subscribers-copy
  Clients:
    Do the names resolve?: "names-dns: getent … pgha3"
    Which rules of pg_hba.conf apply, and has one an error?: hba-rules-before
    Where do HAProxy's ports lead? The port for writes must print f, the one for reads t: clients-ports
    Connect, although the first host is dead: "clients-timeout: psql"
    Make PgBouncer read its changed file: "clients-pause: psql"
    Does this certificate last another 30 days?: secure-expiry
    "On a client: is a connection still waiting for the dead leader?": "app-sockets: ss"
  Backups:
    Which backups are there?: "backup-daily: pgbackrest … info"
    When was WAL last archived, and when did that last fail?: "backup-daily: psql"
    Does archiving work? Then it ends with status 0: backup-check
  After a failure:
    Why did this server give up the lead?: why-old-log
    Was an old leader rewound?: failover-rewind
    Why did pg_rewind fail?: rewind-log
    Why is a replica refused?: "trap-repair: grep"
    Do the processes hang? T is stopped, and a lasting D waits for the disk: "hang-processes: ps … postgres"
  Change:
    Confirm commits on a replica too, which makes them slower: "lost-sync: patronictl … =true"
    "With that mode: let commits wait if no replica is left": "lost-strict: patronictl … =true"
    Keep the leader if etcd fails, as long as it reaches every member: "loss-failsafe: patronictl … =true"
    End maintenance mode, in which there is no failover: week-resume
  Procedures, with their checks:
    Configure etcd: ask etcd-config
    Set up a new cluster: ask build
    Read patronictl list: ask list
    Prevent a split brain: ask split-brain
    Recover if etcd has lost its majority for good: ask etcd-majority
    Configure HAProxy: ask haproxy
    Configure PgBouncer: ask pgbouncer
    Set up backups: ask backup
    Turn on TLS: ask tls
    Renew a certificate: ask renew-certificate
    The daily check: ask daily-check
    Set up alerts: ask alerts
    Add a server: ask add-server
    Remove a server: ask remove-server
    Test an application: ask application
    Find what is broken: ask troubleshooting
    The checklist for a cluster that you did not build: ask inherited
    Find the cause of a failover: ask why-failover
    Choose the next leader: ask next-leader
    Replace a leader that hangs: ask hanging
    Rescue rows if pg_rewind fails: ask rewind
    Take over an existing server: ask takeover
    Upgrade from PostgreSQL 17 to 18: ask major-upgrade
    Run two data centres: ask data-centres
    Restore the whole cluster: ask restore-cluster
    Keep subscribers through a failover: ask subscribers
index:
  welcome: [how long the course takes, which lessons to skip, where a beginner starts]
  image: [Dockerfile, the packages to install for PostgreSQL with Patroni and etcd, docker build fails]
  deploy: [start the containers of the lab, tear down the lab and start from scratch, Docker network or subnet overlaps,
    the installed versions]
  names: [resolve hostnames, DNS and /etc/hosts, ping the other nodes]
  folders: [chown and chmod, permission denied]
synonyms:
  - [leader, primary, master]
  - [replica, standby, secondary, slave, follower]
  - [failover, fail over, failed over, fails over, failing over, take over]
  - [promote, promotion]
  - [old leader, former leader, old primary, former primary, old master, former master, failed primary, failed master]
  - [switchover, switch over, planned failover, hand over, swap]
  - [split brain, two primaries, two leaders, two masters, dual primary]
  - [etcd, dcs, distributed configuration store]
  - [quorum, majority]
  - [node, member, machine, box, host, server, instance]
  - [pg_hba, hba]
  - [rewind, pg_rewind, rewound]
  - [wal, pg_wal, pg_xlog]
  - [patroni.yaml, patroni.yml]
  - [address, ip]
  - [rest api, restapi, api]
  - [rejoin, come back, bring back]
  - [crash, die, dead]
  - [down, unavailable, offline]
  - [postgresql, postgres, pg]
  - [row, transaction, commit]
  - [for good, permanently, forever]
  - [proxy, load balancer, haproxy]
  - [virtual ip, vip, floating ip, keepalived]
  - [pgbouncer, pooler, connection pool]
  - [application, app, client, driver]
  - [connection string, dsn, jdbc, target_session_attrs]
  - [tls, ssl, encrypt, https, mtls]
  - [certificate, cert]
  - [password, credential]
  - [existing server, standalone, single server, adopt, convert]
  - [point in time, pitr]
  - [restore, recover, undo, get back]
  - [drop, delete]
  - [lost rows, data loss, lose data, missing, rpo]
  - [outage, downtime, rto]
  - [synchronous, sync]
  - [asynchronous, async]
  - [maintenance mode, pause]
  - [patch, minor upgrade, minor version]
  - [major upgrade, major version, pg_upgrade]
  - [setting, parameter, guc]
  - [configuration, config]
  - [data centre, data center, datacenter, site, dc, region, disaster recovery, dr]
  - [alert, monitor, metric]
  - [watchdog, fencing, stonith]
  - [subscriber, subscription, logical replication, debezium, cdc]
  - [chain, cascade, cascading]
  - [collation, glibc, locale, icu]
  - [hang, hung, freeze, frozen, stuck]
  - [cause, reason, post mortem, root cause, rca]
  - [inherit, audit, did not build]
  - [stop, shut down, shutdown, power off]
  - [reinit, rebuild, reinitialize, resync]
widgets: [quorum-table, failover]
by_heart:
  patronictl list: show the servers and their roles
  patronictl history: show the past promotions
  patronictl switchover: change the leader on purpose
  patronictl restart: restart PostgreSQL through Patroni
  patronictl edit-config: change a setting for all servers
  patronictl reinit: give a replica a new copy
  sudo systemctl start patroni: start Patroni
  sudo systemctl stop patroni: stop Patroni normally
  killall -9 patroni postgres: kill the programs at once
  etcdctl member list: show etcd's members and their IDs
  etcdctl endpoint status: show the state of etcd's members
  pgbackrest info: show the backups
at_work:
  patronictl list: "which server is the leader, and is each replica streaming?"
  pgbackrest info: when was the last backup? Then restore a copy of it
  patronictl switchover: in a quiet hour, until each server has been the leader once
  an alert: if the number of leaders is not one
links:
  patroni.readthedocs.io: every setting of patroni.yaml, and its REST API
  etcd.io/docs: "operations: members, disaster recovery, tuning"
  postgresql.org/docs/17: "chapters 26 and 27: high availability, and watching it"
  postgressolutions.com: the author whose training this course follows
