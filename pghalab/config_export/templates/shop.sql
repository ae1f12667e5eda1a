-- The application owns its database, and is no superuser.
select 'create role shop' where not exists (select from pg_roles where rolname = 'shop') \gexec
alter role shop login password '{{shop_sql}}';
select 'create database shop owner shop' where not exists (select from pg_database where datname = 'shop') \gexec
select datname, pg_get_userbyid(datdba) as owner from pg_database where datname = 'shop';
