# What a learner types before or instead of a step's command, by the id of the step.
#   mistake:  [a part of the command, what is typed in its place], or a whole command
#   names:    a text that a failing check or the shell must then show
#   undo:     what the learner types before the next attempt
#   solution: another way to do the step
#   answers:  the answer to each question of the solution
#   interrupt: true if the mistake keeps running until Ctrl+C

names-dns: {mistake: getent hosts pgha1, names: has not printed}
folders-pgha1: {mistake: "chmod 700 /var/log/{etcd,patroni}", names: has not printed}
etcd-yaml-pgha1: {mistake: /etcdSetup.sh, names: etcd.yaml does not exist}
etcd-write-pgha5:
  mistake: |
    ssh pgha1 grep cluster: /pgha/config/etcd.yaml > /pgha/config/etcd.yaml
    cat >> /pgha/config/etcd.yaml <<END
    name: pgha5
    data-dir: /pgha/data/etcd
    initial-cluster-token: pgha-token
    listen-peer-urls: http://pgha5:2380
    listen-client-urls: http://0.0.0.0:2379
    initial-advertise-peer-urls: http://192.168.50.14:2380
    advertise-client-urls: http://pgha5:2379
    END
  names: this node's IP address
  solution: sed -i s/pgha5:2380/0.0.0.0:2380/ /pgha/config/etcd.yaml
etcd-endpoints:
  mistake: [":2379", ":2380"]
  names: port 2380
  undo: sed -i /ENDPOINTS/d ~/.profile
  solution: echo 'export ENDPOINTS=pgha5:2379,pgha4:2379,pgha3:2379,pgha2:2379,192.168.50.10:2379' >> ~/.profile; . ~/.profile
etcd-yaml-rest: {mistake: ssh pgha2 /etcdSetup.sh -y, names: NODELIST is not set}
etcd-start-pgha1: {mistake: [etcd.yaml, etcd.yml], names: no such file or directory}
etcd-start-pgha3:
  mistake: etcd --config-file /pgha/config/etcd.yaml 2> /dev/null
  names: running in the foreground
  interrupt: true
  solution: setsid -f etcd --config-file /pgha/config/etcd.yaml >> /var/log/etcd/etcd-standalone.log 2>&1
etcd-start-own: {mistake: ["sudo ", ""], names: Access denied}
etcd-start-rest: {mistake: /etcdSetup.sh -y, names: has not been started since, solution: sudo systemctl restart etcd}
etcd-status:
  mistake: etcdctl member list; etcdctl endpoint status
  names: has not printed
  solution: etcdctl member list -w table; etcdctl --endpoints=$ENDPOINTS endpoint status -w table
etcd-write:
  mistake: etcdctl put colour blue; hostname
  names: the value of a key
  solution: |
    etcdctl put colour green
    etcdctl get colour
etcd-no-quorum:
  mistake: etcdctl endpoint status
  names: has not printed
  solution: etcdctl put colour red; etcdctl get colour --consistency=s; etcdctl endpoint status
etcd-back:
  mistake: ssh pgha3 "nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &"
  names: pgha4
  solution: for n in pgha4 pgha5; do ssh $n sudo systemctl start etcd; done
patroni-yaml-pgha1: {mistake: /patroniSetup.sh, names: createRoles.sh does not exist}
patroni-empty: {mistake: rm /pgdata/17/data/*, names: is not empty, solution: rm -rf /pgdata/17/data/*}
leader-start: {mistake: [patroni.yaml, patroni.yml], names: file name}
leader-roles: {mistake: psql -c \du, names: syntax error}
replicas-pgha2-empty:
  mistake: ssh pgha2 "rm -r /pgdata/17/data; mkdir /pgdata/17/data"
  names: PostgreSQL needs 700
  solution: ssh pgha2 "chmod 700 /pgdata/17/data"
replicas-pgha2-config: {mistake: ssh pgha2 /patroniSetup.sh, names: createRoles.sh does not exist}
replicas-pgha3-clear: {mistake: cp -p /createRoles.sh /pgha/config/, names: still has the database}
replicas-write-member:
  mistake: |
    echo '{scope: pgha_patroni_cluster, namespace: /pgha/, name: pgha3, restapi: {listen: "0.0.0.0:8008"}, etcd3: {hosts: "pgha4:2379"}}' > /pgha/config/patroni.yaml
  names: "Patroni's validator: restapi.connect_address"
  solution: |
    sed -i 's/8008"/&, connect_address: "192.168.50.12:8008"/' /pgha/config/patroni.yaml
replicas-write-server:
  mistake: |
    sed -i 's|}$|, postgresql: {listen: "localhost,pgha3:5432", connect_address: "pgha3:5432", data_dir: /pgdata/17/data, authentication: {superuser: {username: postgres, password: "mine"}, replication: {username: replicator, password: "mine"}}}}|' /pgha/config/patroni.yaml
  names: is not the one in ~/.pgpass
  solution: sed -i "s/mine/$(head -1 ~/.pgpass | cut -d':' -f5)/g" /pgha/config/patroni.yaml; chmod 600 /pgha/config/patroni.yaml
replicas-write-bootstrap:
  mistake: |
    sed -i 's|}$|, bootstrap: {dcs: {ttl: 40, postgresql: {use_pg_rewind: on}}, pg_hba: [host all all samenet md5]}}|' /pgha/config/patroni.yaml
  names: no pg_hba rule lets replicator replicate
  solution: sed -i 's/host all all samenet md5/&, host replication all samenet md5/' /pgha/config/patroni.yaml
replicas-start-own:
  mistake: ["sudo ", ""]
  names: Access denied
  solution: nohup patroni /pgha/config/patroni.yaml > /var/log/patroni/patroni.out 2>&1 &
replicas-pgha3: {mistake: /patroniSetup.sh, names: has not been started with that file, solution: sudo systemctl restart patroni}
hba-edit:
  mistake: [host all bubba, host all buba]
  names: bubba
  solution: |
    patronictl show-config | sed '/ buba /d; / all postgres /{p; s/postgres/bubba/}' | patronictl edit-config --replace - --force -q
hba-reports:
  mistake: [reports 192.168.50.0/24, reports 0.0.0.0/0]
  names: admits clients outside
  solution: |
    patronictl show-config | sed '/ reports /d; s/ bubba / bubba,reports /' | patronictl edit-config --replace - --force -q
replication-look: {mistake: ["{{replica}}", "{{leader}}"], names: only a replica returns}
replication-create: {mistake: ["{{leader}}", "{{replica}}"], names: read-only transaction}
replication-look-again:
  mistake: ["{{replica}}", "{{leader}}"]
  names: only a replica returns
  solution: ssh pgha3 "psql -c 'select datname, pg_is_in_recovery() from pg_database'"
replication-senders: {mistake: patronictl list, names: has not printed}

switchover-replicas:
  mistake: patronictl restart pgha_patroni_cluster {{replica}} --force
  names: reports a restart
  solution: for n in pgha1 pgha2 pgha3; do [ $n = {{leader}} ] || ssh $n sudo systemctl restart patroni; done
switchover-pgha2: {mistake: "patronictl switchover --candidate {{leader}} --force", names: is not a replica yet}
switchover-pgha1:
  mistake: patronictl restart pgha_patroni_cluster {{first_leader}} --force
  names: is not the leader
  solution: until curl -sf {{first_leader}}:8008/replica > /dev/null; do sleep 1; done; patronictl switchover
  answers: {"Primary [": "", "Candidate [": "{{first_leader}}", When should the switchover: "", Are you sure: "y"}
switchover-history: {mistake: patronictl list, names: has not printed, solution: patronictl history -f json}

failover-kill: {mistake: [patroni postgres, patroni], names: you get a split brain}
failover-list:
  mistake: patronictl list
  names: has not printed
  solution: etcdctl get --print-value-only /pgha/pgha_patroni_cluster/leader; patronictl list
failover-return: {mistake: ["sudo ", ""], names: Patroni is not running}
failover-rewind: {mistake: [patroni.log, patroni.out], names: has not printed}
quorum-lost: {mistake: ["sudo ", ""], names: etcd is still running}
quorum-read:
  mistake: psql -Atc "select count(*) from writes" -c "insert into writes values ('me', 1)"
  names: has not printed
  solution: etcdctl endpoint health
quorum-repair: {mistake: sudo systemctl start patroni, names: no majority, solution: ssh pgha5 sudo systemctl start etcd}

member-empty: {mistake: [etcd.yaml, etcd.yml], names: has not printed}
member-list: {mistake: [member list, members list], names: unknown command}
member-replace:
  mistake: [":2380", ":2379"]
  names: ":2379, , false"
  undo: etcdctl member remove $(etcdctl member list | grep unstarted | cut -d , -f 1)
member-start:
  mistake: sudo systemctl start etcd
  names: does not have the state
  undo: sudo systemctl stop etcd
member-second:
  mistake: sudo systemctl start etcd
  names: still has the member that lost its data
  solution: |
    sudo systemctl stop etcd; rm -rf /pgha/data/etcd/member
    ssh pgha2 etcdctl member remove {{second_lost_member}}
    ssh pgha2 etcdctl member add pgha4 --peer-urls=http://192.168.50.13:2380
    sed -i '/^initial-cluster-state/d' /pgha/config/etcd.yaml; echo 'initial-cluster-state: existing' >> /pgha/config/etcd.yaml
    nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &

back-stop-replicas: {mistake: "ssh {{first_replica}} sudo systemctl stop patroni", names: Patroni is running, solution: "ssh {{second_replica}} killall -w patroni"}
back-stop-etcd: {mistake: sudo systemctl stop etcd, names: etcd is running}
back-start-servers:
  mistake: ssh {{first_replica}} sudo systemctl start patroni; until curl -sf {{first_replica}}:8008/primary > /dev/null; do sleep 1; done
  names: is not running as the leader
  solution: |
    sudo systemctl start patroni; ssh {{second_replica}} sudo systemctl start patroni
    until patronictl list | grep {{last_leader}} | grep -q streaming; do sleep 1; done
    patronictl switchover --candidate {{last_leader}} --force
back-ports: {mistake: [":8008", ":8080"], names: has not printed}

lost-crash: {mistake: "iptables -I OUTPUT -p tcp --sport 5432 -d pgha1,pgha2,pgha3 -j DROP", names: No rule on}
lost-return: {mistake: "iptables -D OUTPUT -p tcp --sport 5432 -d pgha1,pgha2,pgha3 -j DROP", names: The firewall rule is still}
lost-sync:
  mistake: [" -s ", " -p "]
  names: have no `synchronous_mode`
  undo: patronictl edit-config -p synchronous_mode=null --force
lost-crash-sync:
  mistake: sudo iptables -I OUTPUT -p tcp --dport 5432 -d pgha1,pgha2,pgha3 -j DROP
  names: No rule on
  undo: sudo iptables -F OUTPUT
lost-strict:
  mistake: patronictl edit-config --pg synchronous_commit=local --force
  names: a commit does not wait for a replica
  solution: |
    curl -s -X PATCH -d '{"synchronous_mode_strict": true, "postgresql": {"parameters": {"synchronous_commit": null}}}' localhost:8008/config | jq .synchronous_mode_strict

two-kill: {mistake: [patroni, patronictl], names: Patroni is still running}
two-list: {mistake: patronictl history, names: has not printed}
two-compare:
  mistake: for n in {{old_leader}} {{old_leader}} {{replica}}; do psql -h $n -c "select inet_server_addr(), pg_is_in_recovery(), count(*) from writes"; done
  names: has not printed
  solution: psql -h {{leader}} -Atc "select pg_is_in_recovery(), inet_server_addr()"
two-rescue:
  mistake: psql -c "set default_transaction_read_only = on"
  names: still accepts writes
  solution: |
    sudo iptables -I INPUT -p tcp --dport 5432 -s pgha4 -j DROP
    psql -c 'copy writes to stdout' | psql -h {{leader}} -1 -c 'create temp table saved (like writes)' \
      -c 'copy saved from stdin' -c 'insert into writes table saved on conflict do nothing'
two-return:
  mistake: sudo systemctl start patroni
  names: does not answer
  solution: sudo iptables -D INPUT -p tcp --dport 5432 -s pgha4 -j DROP
two-log: {mistake: [diverged, diverted], names: has not printed}
two-stop: {mistake: ["sudo ", ""], names: Patroni is still running}
two-restart:
  mistake: sudo systemctl start patroni
  names: is not the leader
  solution: until patronictl failover --candidate {{stopped_leader}} --force | grep Success; do sleep 2; done

loss-machine: {mistake: [" etcd", ""], names: etcd is still running}
loss-return:
  mistake: sudo systemctl start patroni
  names: fewer than five healthy members
  solution: nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &
loss-cut: {mistake: [dport 2379, dport 2397], names: No rule on, undo: sudo iptables -F OUTPUT}
loss-failsafe:
  mistake: [failsafe_mode, failsafe]
  names: failsafe_mode
  undo: patronictl edit-config -s failsafe=null --force
loss-cut-failsafe: {mistake: ["sudo ", ""], names: No rule on}
loss-list: {mistake: patronictl list, names: has not printed}
loss-unblock: {mistake: [OUTPUT, INPUT], names: The firewall rule is still}
loss-keys: {mistake: ["--prefix ", ""], names: has not printed}

trap-apply:
  mistake: ["postgresql:\n  pg_hba", "pg_hba"]
  names: is missing
  undo: patronictl edit-config -s pg_hba=null --force
trap-login:
  mistake: [bubba postgres, bubba]
  names: does not exist
  solution: psql -h {{leader}} -U bubba postgres -c '\conninfo'
trap-repair:
  mistake: echo 'host replication all samenet scram-sha-256' >> $PGDATA/pg_hba.conf; pg_ctl reload
  names: rules from the shared configuration
  solution: |
    patronictl show-config | sed 's|^  - local all all peer|&\n  - host replication all samenet scram-sha-256|' |
      patronictl edit-config --replace - --force
trap-test: {mistake: ["{{replica}}", "{{leader}}"], names: No replica reports a restart}

clients-haproxy: {mistake: [GET /primary, GET /health], names: does not lead to the leader alone, undo: pkill -9 haproxy}
clients-ports:
  mistake: ["5001", "5000"]
  names: has not printed
  solution: for port in 5001 5000; do psql -h pgha5 -p $port -c "select pg_is_in_recovery()"; done
clients-pool: {mistake: [port=5000, port=5432], names: port=5000}
clients-pgbouncer:
  mistake: pgbouncer -d -q /pgha/config/pgbouncer.ini
  names: FATAL
  undo: pkill -9 pgbouncer; rm /tmp/pgbouncer.pid
clients-switchover: {mistake: [candidate, canditate], names: No such option}
clients-pause:
  mistake: echo "server_login_retry = 1" >> /pgha/config/pgbouncer.ini
  names: still waits longer
  solution: psql -h pgha5 -p 6432 pgbouncer -c "set server_login_retry = 2"
clients-retry: {mistake: "patronictl restart pgha_patroni_cluster {{replica}} --force", names: has not written to a new leader}
clients-timeout: {mistake: 'timeout -v 2 psql -h {{silent_replica}}', names: has not printed}

backup-archive:
  mistake: ['-p "archive', '-s "archive']
  names: the result is /bin/true
  solution: patronictl edit-config --force -s archive_command=null --pg 'archive_command=pgbackrest archive-push --stanza pgha "%p"'
backup-full: {mistake: [" --reset-repo1-host", ""], names: cannot both be configured as remote}
backup-drop: {mistake: 'psql -h {{replica}} -c "drop table writes"', names: read-only transaction}
backup-check:
  mistake: ssh {{replica}} pgbackrest --stanza=pgha check
  names: has archived no WAL file
  solution: psql -c "select pg_switch_wal()"
backup-daily: {mistake: pgbackrest info, names: has not printed}
backup-moment:
  mistake: pg_waldump -r Transaction {{backup_wal}} | grep rels
  names: No command has printed
  solution: pg_waldump {{newest_wal}} | grep rels
backup-restore:
  mistake: [" --target-exclusive", ""]
  names: or it drops the table again
  undo: rm -r /pgha/data/restored
  solution: |
    pgbackrest restore --stanza=pgha --pg1-path=/pgha/data/restored --archive-mode=off --target-exclusive --target-action=promote --type=lsn \
      --target=$(ssh {{leader}} pg_waldump -r Transaction -x {{drop_transaction}} {{newest_wal}} | grep -oP 'lsn: \K[^,]+(?=.*COMMIT)')
backup-start: {mistake: [-D /pgha/data/restored, -D /pgha/data/restore], names: has finished its replay}
backup-copy: {mistake: "pg_dump -t writes | psql -h {{replica}} -q -1", names: writes is missing}
backup-prices:
  mistake: psql -h {{leader}} -c "update prices set cents = 1"
  names: differs from that of
  solution: |
    pgbackrest --stanza=pgha --pg1-path=/pgha/data/restored --archive-mode=off --type=time --target={{last_good_moment}} restore
    pg_ctl -s -D /pgha/data/restored -l /tmp/restored.log -o '-c listen_addresses= -c hba_file=/pgha/data/restored/pg_hba.conf' start
    until psql -Atc 'select pg_is_wal_replay_paused()' | grep t; do sleep 0.5; done
    psql -c 'copy prices to stdout' | psql -h {{leader}} -1 -c 'truncate prices' -c 'copy prices from stdin'
backup-replica: {mistake: pgbackrest --type=standby restore, names: was not restored from the repository}

week-setting:
  mistake: [--pg, -s]
  names: has no `max_connections`
  undo: patronictl edit-config -s max_connections=null --force
week-pending: {mistake: patronictl show-config, names: has not printed}
week-replicas: {mistake: patronictl reload pgha_patroni_cluster --force, names: "100"}
week-switchover: {mistake: "patronictl switchover --candidate {{leader}} --force", names: "100"}
week-buffers:
  mistake: |
    patronictl edit-config -s postgresql.parameters.shared_buffers=163840kB --force --quiet &&
      until curl -s localhost:8008/cluster | jq -e '.members | all(.pending_restart)'; do sleep 1; done &&
      patronictl restart pgha_patroni_cluster --force | grep Success &&
      until patronictl switchover --candidate {{replica}} --force | grep Success; do sleep 1; done
  names: restarted in place
  undo: |
    until patronictl list | grep -c streaming | grep 2; do sleep 1; done &&
      patronictl edit-config --pg shared_buffers=128MB --force --quiet &&
      until curl -s localhost:8008/cluster | jq -e '.members | all(.pending_restart)'; do sleep 1; done &&
      patronictl restart pgha_patroni_cluster --force | grep Success &&
      until patronictl list | grep -c streaming | grep 2; do sleep 1; done
  solution: |
    patronictl edit-config -s postgresql.parameters.shared_buffers=163840kB --force --quiet &&
      until curl -s localhost:8008/cluster | jq -e '.members | all(.pending_restart)'; do sleep 1; done &&
      patronictl restart pgha_patroni_cluster --role replica --force | grep Success &&
      curl -s -w '\n' -d '{"leader": "{{leader}}"}' localhost:8008/switchover
week-maintenance: {mistake: [pause, maintenance], names: not in maintenance mode}
week-pause: {mistake: [postgres, postgresql], names: still accepts writes}
week-paused: {mistake: [list, status], names: No such command}
week-resume: {mistake: [resume, unpause], names: still in maintenance mode}
week-reinit:
  mistake: patronictl restart pgha_patroni_cluster {{replica}} --force
  names: No replica has a new copy
  undo: until patronictl list | grep -c streaming | grep 2; do sleep 1; done
  solution: |
    curl -s -d '{"force": true}' {{replica}}:8008/reinitialize; echo

servers-login: {mistake: [" replication=true", ""], names: has not printed}
servers-file: {mistake: ["^name|connect_address/s", "^name/s"], names: connect_address is}
servers-start: {mistake: sudo systemctl start patroni, names: Patroni is not running}
servers-list: {mistake: [from parcels, from parcel], names: does not exist}
servers-lead: {mistake: [candidate pgha4, candidate pgha5], names: is not the leader}
servers-clients: {mistake: [",pgha4", ""], names: has not printed}
servers-away: {mistake: [candidate pgha1, candidate pgha4], names: is not a replica}
servers-stop: {mistake: sudo systemctl stop patroni, names: so it can join again}
servers-left: {mistake: [pg_replication_slots, pg_replication_slot], names: does not exist}
servers-slot:
  mistake: psql -h {{leader}} -c "select pg_drop_replication_slot('pgha4')"
  names: creates it again
  solution: |
    curl -s -X PATCH -d '{"member_slots_ttl": "15s"}' localhost:8008/config | jq .member_slots_ttl
servers-default: {mistake: [-s member, --pg member], names: member_slots_ttl}

secure-open: {mistake: [/switchover, /switch], names: has not printed}
secure-authority: {mistake: [" -out ca.crt", ""], names: has no ca.key with a ca.crt}
secure-certificate: {mistake: [",IP:192.168.50.13", ""], names: must name both}
secure-member-file:
  mistake: sed -i '/^initial-/!s/"http:/"https:/' /pgha/config/etcd.yaml
  names: client-cert-auth
secure-member-id: {mistake: [member list, endpoint status], names: has not printed}
secure-member: {mistake: "etcdctl member update pgha5 --peer-urls=https://192.168.50.14:2380", names: without `https`}
secure-postgres: {mistake: [" --pg ssl_key_file=/pgha/certs/node.key", ""], names: accepts no login with TLS}
secure-clients: {mistake: [" sslrootcert=/pgha/certs/ca.crt", ""], names: root certificate file}
secure-hostssl: {mistake: [hostssl all bubba, host all bubba], names: is missing}
secure-test: {mistake: [" --cacert /pgha/certs/ca.crt", ""], names: has not printed}
secure-expiry: {mistake: [" -checkend 2592000", " -dates"], names: has not printed}
secure-renew:
  mistake: cp /pgha/certs/new/node.* /pgha/certs/
  names: does not present the new certificate
  solution: patronictl reload pgha_patroni_cluster pgha2 --force

own-restart: {mistake: sudo systemctl start patroni, names: No new Patroni is running}
own-disk: {mistake: [":2379", ":8008"], names: has not printed}
own-alerts: {mistake: alert, names: command not found}
own-replica: {mistake: ["sudo ", ""], names: PostgreSQL is still running}
own-alarm: {mistake: alert, names: command not found}
own-limit:
  mistake: systemctl start patroni
  names: Patroni is not running
  solution: sudo systemctl restart patroni

faults-1-repair:
  mistake: |
    patronictl show-config | sed '/bubba/s|[0-9./]*/32|samenet|; /replicator .*\/24/d' | patronictl edit-config --replace - --force
  names: would not stream after its next restart
  solution: |
    patronictl show-config | sed 's|^  - local all all peer|&\n  - host replication replicator samenet scram-sha-256|' |
      patronictl edit-config --replace - --force
faults-2-repair: {mistake: sudo systemctl restart etcd, names: fewer than five, solution: ssh pgha4 fault repair 2}
faults-3-repair:
  mistake: psql -h {{leader}} -c "alter role replicator password 'changed-in-spring'"
  names: would not stream after its next restart
  undo: |
    . /etc/pghalab/node.env; psql -h {{leader}} -v password="$PGHALAB_PASSWORD" <<< "alter role replicator password :'password'"
  solution: |
    sed -i "s/password: changed-in-spring/$(grep -m 1 -o 'password: .*' /pgha/config/patroni.yaml)/" /pgha/config/patroni.yaml
    sudo systemctl restart patroni
faults-4-repair:
  mistake: etcdctl alarm disarm
  names: would soon fail again
  solution: |
    etcdctl del /inventory
    etcdctl compact --physical $(etcdctl endpoint status -w json | jq '.[0].Status.header.revision')
    for n in pgha1 pgha2 pgha3 pgha4 pgha5; do etcdctl --endpoints=$n:2379 defrag; done; etcdctl alarm disarm
faults-5-repair:
  mistake: psql -h {{leader}} -c "select pg_drop_replication_slot('reports')"
  names: still in the shared configuration
  solution: patronictl edit-config -s slots=null --force
faults-6-repair:
  mistake: patronictl reload pgha_patroni_cluster --force
  names: still in the shared configuration
  solution: patronictl edit-config --pg shared_preload_libraries=pg_stat_statements --force
faults-7-repair:
  mistake: psql -c "alter system set log_min_duration_statement = 500" -c "select pg_reload_conf()"
  names: The cause is still there
  solution: sed -i /log_min_duration/d $PGDATA/postgresql.auto.conf; pg_ctl reload

rewind-log: {mistake: [patroni/patroni.log, patroni.log], names: No such file}
rewind-copy:
  mistake: cp -aT /pgdata/17/data /pgdata/17/rescue
  names: is not a copy of the stopped server
  undo: rm -r /pgdata/17/rescue
rewind-open: {mistake: ["rm -f /pgdata/17/rescue/standby.signal\n", ""], names: No server on port 5433}
rewind-rescue:
  mistake: pg_dump -p 5433 -t orders --data-only --inserts --on-conflict-do-nothing | psql -h {{leader}} -q -1
  names: lacks confirmed orders
  solution: |
    psql -p 5433 -Atc "select format('insert into orders (receipt) select %L except select receipt from orders;', receipt) from orders where id > 1000" | psql -h {{leader}} -q -1
rewind-reinit: {mistake: "patronictl reinit pgha_patroni_cluster {{leader}} --force", names: No replica among}

lag-stages: {mistake: [pg_stat_replication, pg_stat_wal_receiver], names: does not exist}
lag-startup: {mistake: [psql, "psql -h {{leader}}"], names: has not printed}
lag-repair:
  mistake: psql -c "select pg_wal_replay_resume()"
  names: is still waiting
  solution: |
    psql -c "alter system set max_standby_streaming_delay = '10s'"
    patronictl restart pgha_patroni_cluster {{lagging_replica}} --force
lag-measure:
  mistake: [pg_replication_slots, pg_replication_slot]
  names: does not exist
  solution: psql -c "table pg_replication_slots"
lag-limit:
  mistake: psql -c "alter system set max_slot_wal_keep_size = '128MB'" -c "select pg_reload_conf()"
  names: max_slot_wal_keep_size
  undo: psql -c "alter system reset max_slot_wal_keep_size" -c "select pg_reload_conf()"
lag-checkpoint: {mistake: ["psql -c checkpoint", checkpoint], names: command not found}
lag-client: {mistake: ["--slot search", "--slot shop"], names: does not exist}

existing-role:
  mistake: psql -c "create role replicator login replication"
  names: cannot log in with the lab's password
  undo: psql -c "drop role replicator"
existing-generate: {mistake: [" PATRONI_SCOPE=shop", ""], names: FIXME}
existing-slot:
  mistake: ["plugin: pgoutput", "plugin: wal2json"]
  names: is not that of the existing slot
  solution: sed -i s/wal2json/pgoutput/ /pgha/config/patroni.yaml
existing-patroni: {mistake: ["sudo ", ""], names: No Patroni on}
existing-restart:
  mistake: [restart shop, restart pgha_patroni_cluster]
  names: "off"
  solution: patronictl restart shop pgha4
  answers: {When should the restart: "", Are you sure: "y", Restart if the PostgreSQL version: ""}
existing-replica:
  mistake: |
    scp -qp pgha4:/pgha/config/patroni.yaml /pgha/config/
    sed -i 's/name: pgha4/name: pgha5/; s/192.168.50.13:8008/pgha5:8008/' /pgha/config/patroni.yaml
  names: postgresql.connect_address is
existing-switchover:
  mistake: [pgha5, pgha2]
  names: does not accept writes
  solution: patronictl switchover
  answers: {"Primary [": "", "Candidate [": pgha5, When should the switchover: "", Are you sure: "y"}

upgrade-copy: {mistake: pg_basebackup -h pgha4 -U replicator -c fast -D /pgdata/17/copy, names: was never started, undo: rm -r /pgdata/17/copy}
upgrade-rehearse: {mistake: [/opt/postgresql/18/bin/initdb, initdb], names: was not upgraded, undo: rm -r /pgdata/18/copy}
upgrade-prepare: {mistake: ["{pg_hba,pg_ident,postgresql.{base,auto}}.conf", pg_hba.conf], names: lacks the rules}
upgrade-stop: {mistake: [" -D /pgdata/17/shop", ""], names: PostgreSQL is still running}
upgrade-stop-replica: {mistake: sudo systemctl stop patroni, names: PostgreSQL is still running}
upgrade-run: {mistake: [--link, --check --link], names: was not upgraded}
upgrade-keys: {mistake: ["initialize\n", ""], names: still has the identifier}
upgrade-new: {mistake: "sed -i 's|pgdata/17/|pgdata/18/|' /pgha/config/patroni.yaml", names: bin_dir}
upgrade-replica:
  mistake: sed -i 's|pgdata/17/|pgdata/18/|' /pgha/config/patroni.yaml
  names: is not streaming with version 18
  solution: |
    /opt/postgresql/18/bin/pg_basebackup -h pgha4 -U replicator -c fast -R -D /pgdata/18/shop
    sed -i 's|postgresql/17|postgresql/18|' /pgha/config/patroni.yaml; sudo systemctl start patroni
upgrade-statistics: {mistake: "vacuumdb -q -h pgha4 --all --analyze-in-stages --missing-stats-only", names: unrecognized option}
upgrade-back: {mistake: ["sudo ", ""], names: is not the leader with version 17}

inherited-unit: {mistake: [cat patroni, cat postgresql], names: has not printed}
inherited-list: {mistake: [list, show-config], names: has not printed}
inherited-settings: {mistake: "grep -E 'failsafe_mode|synchronous_mode' /pgha/config/patroni.yaml", names: has not printed}
inherited-etcd: {mistake: etcdctl member list, names: has not printed, solution: etcdctl endpoint health --cluster -w table}
inherited-backups: {mistake: pgbackrest version, names: has not printed}
inherited-archive: {mistake: patronictl show-config, names: has not printed}
inherited-facts:
  mistake: ["expires_soon: pgha5", "expires_soon: pgha4"]
  names: "`expires_soon` is empty or wrong"
  solution: "sed -i 's/soon: pgha4/soon: pgha5/; s|/wal$|/wal/|' /pgha/config/facts.yaml"

sites-standby:
  mistake: |
    printf 'standby_cluster:\n  host: pgha1\n' >> /pgha/config/patroni.yaml
  names: has no `standby_cluster` under
  undo: sed -i '/^standby_cluster/,$d' /pgha/config/patroni.yaml
sites-build: {mistake: ["sudo ", ""], names: Access denied}
sites-list: {mistake: patronictl list pgha_patroni_cluster, names: has not printed}
sites-promote:
  mistake: patronictl switchover --candidate pgha5 --force
  names: No server of the second site accepts
  solution: patronictl edit-config -s standby_cluster=null --force
sites-compare: {mistake: [pgha5, pgha4], names: has not printed}
sites-role: {mistake: ["etcdctl del /pgha/pgha_patroni_cluster/initialize\n", ""], names: is not the standby leader}
sites-demote: {mistake: [" --host pgha1,pgha2,pgha3 --port 5432", ""], names: has no standby leader}
sites-positions:
  mistake: for n in pgha1 pgha1 pgha2; do psql -h $n -Atc "select inet_server_addr(), pg_is_in_recovery(), pg_last_wal_replay_lsn()"; done
  names: has not printed
  solution: psql -h pgha5 -c "select inet_server_addr(), pg_is_in_recovery(), pg_last_wal_replay_lsn()"
sites-back: {mistake: [promote-cluster, promote], names: No such command}

lost-all-script: {mistake: ["<<'END'", "<<END"], names: does not contain}
lost-all-method:
  mistake: ["\n    no_params: true", ""]
  names: no_params
  undo: "sed -i '/method: restore/,/keep_existing/d' /pgha/config/patroni.yaml"
lost-all-restore: {mistake: ["sudo ", ""], names: is not the leader}
lost-all-check:
  mistake: psql -Atc "show archive_command"; pgbackrest --stanza=shop check
  names: has not printed
  solution: pgbackrest --stanza=pgha check
lost-all-archive:
  mistake: patronictl edit-config --force -p "archive_command=pgbackrest --stanza=pgha archive-push %p"
  names: still lacks settings
  solution: curl -s -X PUT -d @/pgha/config/settings.json localhost:8008/config | jq .ttl
lost-all-new-backup: {mistake: [" --reset-repo1-host", ""], names: no second full backup}
lost-all-moment: {mistake: sudo systemctl start patroni, names: does not have the moment, undo: sudo systemctl stop patroni}
lost-all-target: {mistake: ["sed -i", "sed -n"], names: "--type=time"}

why-history: {mistake: patronictl list, names: has not printed}
why-logs: {mistake: ["grep -E", grep], names: has not printed}
why-old-log: {mistake: [patroni.log, patroni.out], names: has not printed}
why-collect: {mistake: ["pgha3:", "pgha2:"], names: is the log of another server}
why-report: {mistake: [/tmp/, /var/tmp/], names: has not printed}
why-repair:
  mistake: sudo systemctl reload patroni
  names: The cause is still there
  solution: sudo iptables -D OUTPUT 1

hang-freeze: {mistake: [postgres, postgresql], names: is not frozen}
hang-ask:
  mistake: patronictl list; pg_isready
  names: has not printed
  solution: pg_isready -h {{hanging_leader}}; patronictl list
hang-processes: {mistake: ["stat,", "pid,"], names: has not printed}
hang-kill: {mistake: ["-9 ", ""], names: can wake up as a primary}
hang-return: {mistake: ["sudo ", ""], names: Patroni is not running}
hang-switchover: {mistake: [switchover, switch], names: is not shutting down}
hang-tree: {mistake: psql -c "table pg_stat_activity", names: the database system is shutting down}
hang-finish: {mistake: ["-9 ", ""], names: is still waiting for the session, solution: pg_ctl stop -m immediate}

subscribers-settings: {mistake: ["\n  - host postgres replicator 192.168.50.0/24 scram-sha-256", ""], names: a rule for replicator}
subscribers-create:
  mistake: ["host=pgha1,pgha2,pgha3", "host={{leader}}"]
  names: would find the next leader
  undo: psql -c "drop subscription shop" -c "truncate writes"
subscribers-copy: {mistake: [pg_replication_slots, pg_replication_slot], names: does not exist}
subscribers-switch: {mistake: "patronictl switchover --candidate {{leader}} --force", names: is not a replica yet}
subscribers-log: {mistake: ["/pgdata/17/data/log/", /var/log/patroni/], names: has not printed}
subscribers-drop:
  mistake: psql -c "select pg_sync_replication_slots()"
  names: no lasting copy
  solution: psql "dbname=postgres replication=database" -c "DROP_REPLICATION_SLOT shop"
subscribers-crash: {mistake: [patroni postgres, patronictl], names: no former leader is down}

answers-next: {mistake: [list, show-config], names: has not printed}
answers-priority: {mistake: ["nofailover: false", "nofailover: true"], names: tags.failover_priority is not set}
answers-kill: {mistake: [patroni postgres, patroni], names: PostgreSQL is still running}
answers-return: {mistake: ["sudo ", ""], names: Patroni is not running}
answers-reload: {mistake: ["\npatronictl reload pgha_patroni_cluster --force | grep Reload", ""], names: with the old password}
answers-reconnect: {mistake: [pg_stat_replication, pg_stat_wal_receiver], names: does not exist}
answers-report: {mistake: [pg_sleep(8), pg_sleep(0)], names: has not printed}
answers-feedback:
  mistake: psql -h {{leader}} -c "alter system set hot_standby_feedback = on"
  names: still removes rows
  undo: psql -h {{leader}} -c "alter system reset hot_standby_feedback"
  solution: |
    for n in pgha1 pgha2 pgha3; do psql -h $n -c "alter system set hot_standby_feedback = on" -c "select pg_reload_conf()"; done
answers-mismatch: {mistake: [patroni/patroni.log, etcd/etcd-standalone.log], names: has not printed}
answers-copy:
  mistake: sudo systemctl start patroni; while pgrep -x patroni; do sleep 1; done
  names: Patroni is not running
  solution: mv /pgdata/17/data /tmp/foreign; sudo systemctl start patroni
answers-no-space:
  mistake: [receipts, receipt]
  names: does not exist
  solution: curl -s localhost:8008/primary; psql -c "insert into receipts values (1)"
answers-duplicate: {mistake: ["'Chmel'", Chmel], names: only once}
answers-reindex: {mistake: psql -c "reindex table names", names: could not create unique index}
answers-delay: {mistake: ["|noloadbalance", ""], names: noloadbalance}
answers-delayed-drop: {mistake: "pg_dump -t invoice", names: no matching tables}
answers-cascade:
  mistake: ['"  replicatefrom', '"replicatefrom']
  names: does not receive its WAL
  undo: sed -i /^replicatefrom/d /pgha/config/patroni.yaml

first-kill: {mistake: [patroni postgres, patronictl], names: No replica has taken over}

app-write: {mistake: ["\n    except", "\n  except"], names: Python cannot read}
app-switchover: {mistake: "patronictl switchover --candidate {{leader}} --force", names: is already the leader}
app-log: {mistake: [orders.log, orders.py], names: has not printed}
app-sockets: {mistake: [-tno, -tn], names: has not printed, solution: "ss -top dst {{powerless_leader}}"}
app-repair:
  mistake: sed -i 's/read-write/& connect_timeout=2 options=-cstatement_timeout=2s/' ~/orders.py; orders test
  names: has stored no order
  solution: |
    sed -i -e '1a import signal\ndef late(*_): raise psycopg.OperationalError("no answer")\nsignal.signal(signal.SIGALRM, late)' \
      -e 's/db.execute(.*)/signal.alarm(5); &; signal.alarm(0)/' -e 's/log("error/signal.alarm(0); &/' ~/orders.py; orders test
alone-quorum:
  mistake: |
    echo 'data-dir: /pgha/data/etcd' > /pgha/config/etcd.yaml; sudo systemctl start etcd
  names: Fewer than three members
  undo: sudo systemctl stop etcd; rm -r /pgha/data/etcd/member
  solution: |
    members=$(for n in pgha1 pgha2 pgha3 pgha4 pgha5; do echo $n=http://$n:2380; done | paste -sd,)
    for n in pgha1 pgha2 pgha3 pgha4 pgha5; do echo "{name: $n, data-dir: /pgha/data/etcd, initial-cluster: '$members', listen-peer-urls: 'http://0.0.0.0:2380', listen-client-urls: 'http://0.0.0.0:2379', initial-advertise-peer-urls: 'http://$n:2380', advertise-client-urls: 'http://$n:2379'}" | ssh $n 'cat > /pgha/config/etcd.yaml; sudo systemctl start etcd'; done
alone-leader:
  mistake: patroni --generate-sample-config > /pgha/config/patroni.yaml; sudo systemctl start patroni
  names: No leader is running
  solution: |
    sed -i -e "/^scope/s/'.*/pgha_patroni_cluster/" -e "/data_dir/s|'.*|/pgdata/17/data|" -e '/ listen/s/: .*:/: 0.0.0.0:/' /pgha/config/patroni.yaml
    sed -i -e "s/#FIXME/$(head -n 1 ~/.pgpass | cut -d: -f5)/" /pgha/config/patroni.yaml
    printf '\nnamespace: pgha\netcd3:\n  hosts: pgha1:2379,pgha2:2379,pgha3:2379\n' >> /pgha/config/patroni.yaml
    sudo systemctl restart patroni
alone-replicas:
  mistake: scp /pgha/config/patroni.yaml pgha2:/pgha/config/; ssh pgha2 sudo systemctl start patroni
  names: connect_address is
  solution: |
    for n in pgha2 pgha3; do sed -e "/^name/s/pgha1/$n/" -e "s/192.168.50.10/$n/" /pgha/config/patroni.yaml | ssh $n 'cat > /pgha/config/patroni.yaml; sudo systemctl restart patroni'; done
alone-shop:
  mistake: psql -h localhost -c "create role shop login password '$(head -n 1 ~/.pgpass | cut -d':' -f5)'"
  names: database "shop" does not exist
  solution: createdb -h localhost --owner shop shop
