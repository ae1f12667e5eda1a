"""Compare etcd.yaml and patroni.yaml on a node with a file that works."""
