namespace: pgha
scope: pgha_patroni_cluster
etcd3:
  hosts: pgha1:2379,pgha2:2379,pgha3:2379,pgha4:2379,pgha5:2379
