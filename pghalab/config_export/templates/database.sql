-- The application owns its database, and is no superuser.
select 'create role "{{database}}"' where not exists (select from pg_roles where rolname = '{{database}}') \gexec
alter role "{{database}}" login password '{{application_sql}}';
select 'create database "{{database}}" owner "{{database}}"'
  where not exists (select from pg_database where datname = '{{database}}') \gexec
select datname, pg_get_userbyid(datdba) as owner from pg_database where datname = '{{database}}';
