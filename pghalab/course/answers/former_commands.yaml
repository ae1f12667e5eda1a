# The commands that steps had in 0.5.0, and have no longer. Other courses may refer to them with `{{command STEP}}`.
deploy-versions: |
  postgres --version
  etcd --version | head -n 1
  patroni --version
  pgbackrest version
folders-pgha1: |
  mkdir -p /pgha/{config,certs,data/{etcd,postgres}}
  chown -R postgres:postgres /pgha
  mkdir -p /var/log/etcd
  chmod 700 /var/log/etcd
  mkdir -p /var/log/patroni
  chmod 700 /var/log/patroni
  chown postgres:postgres /var/log/etcd
  chown postgres:postgres /var/log/patroni
  stat -c '%a %U:%G %n' /var/log/etcd /var/log/patroni /pgha/config /pgha/certs /pgha/data/etcd /pgha/data/postgres
folders-rest: |
  for n in pgha2 pgha3 pgha4 pgha5; do
    echo "--- $n"
    ssh $n 'mkdir -p /pgha/{config,certs,data/{etcd,postgres}} /var/log/etcd /var/log/patroni
      chown -R postgres:postgres /pgha /var/log/etcd /var/log/patroni
      chmod 700 /var/log/etcd /var/log/patroni
      stat -c "%a %U:%G %n" /var/log/etcd /var/log/patroni /pgha/config /pgha/certs /pgha/data/etcd'
  done
etcd-sudo: |
  sudo -E -u postgres /bin/bash -l <<'END'
  echo "sudo -E: I am $(whoami)"
  echo "sudo -E: NODELIST=$NODELIST"
  echo "sudo -E: PGDATA=$PGDATA"
  END
  su - postgres -c 'echo "su -: NODELIST=$NODELIST"'
etcd-endpoints: |
  line='export ENDPOINTS="pgha1:2379,pgha2:2379,pgha3:2379,pgha4:2379,pgha5:2379"'
  grep -qsxF "$line" ~/.profile || echo "$line" >> ~/.profile
  tail -n 1 ~/.profile
etcd-yaml-rest: |
  for n in pgha2 pgha3 pgha4 pgha5; do
    ssh $n "export NODELIST='pgha1:192.168.50.10 pgha2:192.168.50.11 pgha3:192.168.50.12 pgha4:192.168.50.13 pgha5:192.168.50.14'; /etcdSetup.sh -y" > /dev/null
  done
  ssh pgha5 "cat /pgha/config/etcd.yaml" | diff /pgha/config/etcd.yaml - | grep '^[<>]'
etcd-start-pgha3: |
  ssh pgha3 "nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 &"
etcd-majority: |
  etcdctl --command-timeout=20s member list
etcd-start-rest: |
  for n in pgha4 pgha5; do
    ssh $n "pgrep -x etcd > /dev/null || { nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 & }"
  done
etcd-log: |
  jq -rR 'fromjson? | [.ts[11:19], .level, .msg] | join(" ")' /var/log/etcd/etcd-standalone.log | grep -E 'starting etcd|elected leader|published|ready to serve|serving client'
etcd-member-list: |
  etcdctl  member list
etcd-status-2380: |
  export ENDPOINTS="pgha1:2380,pgha2:2380,pgha3:2380,pgha4:2380,pgha5:2380"
  etcdctl --write-out=table --endpoints=$ENDPOINTS endpoint status
etcd-two-away: |
  for n in pgha4 pgha5; do ssh $n "pkill -x etcd; while pgrep -x etcd > /dev/null; do sleep 0.1; done"; done
  etcdctl --command-timeout=20s put /lesson/members "3 of 5"
  etcdctl get --print-value-only /lesson/members
  etcdctl endpoint health
etcd-three-away: |
  ssh pgha3 "pkill -x etcd; while pgrep -x etcd > /dev/null; do sleep 0.1; done"
  echo "--- write"
  etcdctl put /lesson/members "2 of 5"
  echo "--- read"
  etcdctl get --print-value-only /lesson/members
  echo "--- read this member's own copy"
  etcdctl get --print-value-only --consistency=s /lesson/members
  echo "--- status and health"
  etcdctl --write-out=table --endpoints=pgha1:2379,pgha2:2379 endpoint status
  curl -s http://localhost:2379/health
etcd-back: |
  for n in pgha3 pgha4 pgha5; do
    ssh $n "pgrep -x etcd > /dev/null || { nohup etcd --config-file /pgha/config/etcd.yaml > /var/log/etcd/etcd-standalone.log 2>&1 & }"
  done
  etcdctl --command-timeout=20s get --print-value-only /lesson/members
  etcdctl put /lesson/members "5 of 5"
  etcdctl get --print-value-only /lesson/members
patroni-yaml-pgha1: |
  cat /pgha/config/patroniVars
  /patroniSetup.sh
  patroni --validate-config --ignore-listen-port /pgha/config/patroni.yaml && echo "patroni.yaml is valid"
patroni-read-identity: |
  awk -v RS= -v ORS='\n\n' '/^(namespace|log|restapi|etcd3|postgresql|tags):/' /pgha/config/patroni.yaml | sed 's/password: .*/password: (not shown)/'
  grep -v password /pgha/config/patroni.yaml
patroni-read-bootstrap: |
  awk -v RS= '/^bootstrap:/' /pgha/config/patroni.yaml
  grep -v password /pgha/config/patroni.yaml
leader-log: |
  cd /var/log/patroni
  cat patroni.log
leader-keys: |
  etcdctl get --prefix /pgha/pgha_patroni_cluster/ --keys-only
  etcdctl get --print-value-only /pgha/pgha_patroni_cluster/leader
replicas-pgha3: |
  ssh pgha3 "[ -e /pgdata/17/data/patroni.dynamic.json ] || pgrep -x postgres > /dev/null || rm -rf /pgdata/17/data"
  ssh pgha3 "cp -p /createRoles.sh /pgha/config; grep -qsx 'name: pgha3' /pgha/config/patroni.yaml || /patroniSetup.sh"
  ssh pgha3 "pgrep -x patroni > /dev/null || { nohup patroni /pgha/config/patroni.yaml > /var/log/patroni/patroni.out 2>&1 & }"
hba-proof: |
  patronictl -c /pgha/config/patroni.yaml restart pgha_patroni_cluster {{replica}} --force
  until curl -s http://{{replica}}:8008/patroni | jq -e '.replication_state == "streaming"' > /dev/null; do sleep 1; done
  echo "{{replica}} streams again"
replication-create: |
  psql -h {{leader}} -c "create database foobar"
  until psql -h {{replica}} -lqt | grep -q foobar; do sleep 0.1; done
  psql -h {{replica}} -c "select datname from pg_stat_database"
  psql -h {{leader}} -c "select application_name, client_addr, state, sync_state, replay_lsn from pg_stat_replication order by 1"
  psql -h {{replica}} -c "create temporary table report (id int)"
why-night: |
  writer start > /dev/null && touch /tmp/night && fault night && echo "Last evening, {{leader}} was the leader." &&
    writer report --wait | grep 'longest gap'
two-restart: |
  patronictl switchover --candidate {{stopped_leader}} --force | grep Success
trap-test: |
  patronictl restart pgha_patroni_cluster {{replica}} --force | grep Success
clients-switchover: |
  patronictl switchover --candidate {{replica}} --force | grep Success
clients-retry: |
  patronictl switchover --candidate {{replica}} --force | grep Success
backup-start: |
  pg_ctl start -s -D /pgha/data/restored -l /tmp/restored.log \
    -o "-c listen_addresses= -c hba_file=/pgha/data/restored/pg_hba.conf" \
    -o "-c archive_mode=off -c max_logical_replication_workers=0"
backup-copy: |
  pg_dump -t writes | psql -h {{leader}} -q -1
backup-prices: |
  pgbackrest --stanza=pgha --pg1-path=/pgha/data/restored --archive-mode=off \
    --type=time --target={{last_good_moment}} --target-action=promote restore
  pg_ctl start -s -D /pgha/data/restored -l /tmp/restored.log \
    -o "-c listen_addresses= -c hba_file=/pgha/data/restored/pg_hba.conf" \
    -o "-c archive_mode=off -c max_logical_replication_workers=0"
  psql -At <<< "select 'replaying' where pg_is_in_recovery() \watch min_rows=1"
  psql -c "\copy prices to /tmp/prices.txt"
  psql -h {{leader}} <<'END'
  create temp table saved (like prices);
  \copy saved from /tmp/prices.txt
  update prices set cents = saved.cents from saved where saved.item = prices.item;
  END
week-replicas: |
  patronictl restart pgha_patroni_cluster --role replica --pending --force | grep Success
  patronictl restart pgha_patroni_cluster {{replica}} --force | grep Success
week-switchover: |
  patronictl switchover --candidate {{replica}} --force | grep Success
week-buffers: |
  patronictl edit-config --pg shared_buffers=160MB --force --quiet
  psql -h {{replica}} -At <<< "select from pg_settings where name = 'shared_buffers' and not pending_restart \watch min_rows=1"
  patronictl restart pgha_patroni_cluster --role replica --force | grep Success
  patronictl switchover --candidate {{replica}} --force | grep Success
  patronictl restart pgha_patroni_cluster {{replica}} --force | grep Success
  patronictl restart pgha_patroni_cluster --role replica --pending --force | grep Success
week-reinit: |
  patronictl reinit pgha_patroni_cluster {{replica}} --force --wait | grep -i reinit
faults-4-repair: |
  etcdctl compact {{last_revision}}
  etcdctl defrag --cluster
  etcdctl alarm disarm
answers-reload: |
  . /pgha/config/new-password
  psql -h {{leader}} -v password="$NEW" <<< "alter role replicator password :'password'"
  patronictl reload pgha_patroni_cluster --force | grep Reload
answers-reindex: |
  psql -v VERBOSITY=terse <<END
  delete from names where ctid not in
    (select min(ctid) from names group by name collate "C");
  reindex table names;
  alter collation shop refresh version;
  END
answers-delayed-drop: |
  psql -h {{leader}} -c "insert into invoices values (101)" -c "drop table invoices"
  pg_dump -t invoices | psql -h {{leader}} -q -1
lag-measure: |
  du -sh /pgdata/17/data/pg_wal
  psql -c "select slot_type, slot_name, active, wal_status,
    round((pg_current_wal_lsn() - restart_lsn) / 2^20) as kept_mb
    from pg_replication_slots order by slot_name"
lag-checkpoint: |
  psql -c checkpoint
  du -sh /pgdata/17/data/pg_wal
  psql -c "select wal_status, invalidation_reason from pg_replication_slots where not active"
faults-3-repair: |
  /patroniSetup.sh
  sudo systemctl reload patroni
existing-restart: |
  patronictl restart shop pgha4 --force | grep Success
  psql -Atc "show max_connections"
existing-switchover: |
  patronictl switchover --candidate pgha5 --force | grep Success
upgrade-rehearse: |
  cd /tmp
  /opt/postgresql/18/bin/initdb -A peer -D /pgdata/18/copy | grep Success
  /opt/postgresql/18/bin/pg_upgrade --link -b /opt/postgresql/17/bin \
    -o "-c archive_mode=off -c max_logical_replication_workers=0" \
    -d /pgdata/17/copy -D /pgdata/18/copy | tail
upgrade-prepare: |
  /opt/postgresql/18/bin/initdb -A peer -c wal_level=logical \
    -D /pgdata/18/shop | grep Success
  cp /pgdata/17/shop/{pg_hba,pg_ident,postgresql.{base,auto}}.conf /pgdata/18/shop/
  /opt/postgresql/18/bin/pg_upgrade --check --link -b /opt/postgresql/17/bin \
    -d /pgdata/17/shop -D /pgdata/18/shop | tail -n 1
upgrade-run: |
  cd /tmp
  /opt/postgresql/18/bin/pg_upgrade --link -b /opt/postgresql/17/bin \
    -d /pgdata/17/shop -D /pgdata/18/shop | grep Complete
upgrade-keys: |
  etcdctl del --range /pgha/shop/{d,z}
  patronictl edit-config -s pause=null --force --quiet
upgrade-stop-new: |
  for n in pgha5 pgha4; do ssh $n "sudo systemctl stop patroni"; done
  etcdctl del --range /pgha/shop/{d,z} > /dev/null
why-repair: |
  grep -o 'demot.*DCS.*' /var/log/patroni/patroni.log | tail -n 1
  sudo iptables -S OUTPUT
  sudo iptables -F OUTPUT
lost-return: |
  sudo iptables -F OUTPUT
loss-unblock: |
  sudo iptables -F OUTPUT
