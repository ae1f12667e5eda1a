-- Prepares an existing server for Patroni, which logs in as these roles.
select 'create role replicator' where not exists (select from pg_roles where rolname = 'replicator') \gexec
alter role replicator login replication password '{{replication_sql}}';
alter role postgres password '{{superuser_sql}}';
-- These settings would win over those of the cluster.
alter system reset archive_command;
alter system reset archive_library;
alter system reset archive_mode;
alter system reset ssl_ca_file;
alter system reset synchronous_standby_names;
alter system reset wal_level;
