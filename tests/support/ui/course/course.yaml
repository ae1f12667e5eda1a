id: builtin
title: PostgreSQL high availability
credit: Follows “Postgres High Availability with Patroni Training” by Jorge Torralba, postgressolutions.com
parts:
  build: Build it
  break: Break it
  run: Run it
  diagnose: Diagnose it
  migrate: Migrate and recover
widgets: [quorum-table, failover]
at_work:
  patronictl list: which server is the leader?
links:
  postgressolutions.com: the author whose training this course follows
