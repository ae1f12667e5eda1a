id: logical-replication
title: Logical replication
credit: Example of pghalab

# Two single servers, without Patroni and etcd. In the lessons they are srv1 and srv2.
nodes: 2
node_prefix: srv

parts:
  copy: Copy a table
  move: Move to a new server

diagnoses:
  server-down:
    if: {command: {on: all, command: "! pg_isready -q"}}
    problem: PostgreSQL is not running on {nodes}.
    fix: Start it with the first step of the lesson “Two servers”.
