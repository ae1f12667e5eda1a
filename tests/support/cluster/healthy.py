"""The states of etcd, Patroni and the nodes in a healthy cluster."""

from tests.support.cluster import views

HEALTHY_ETCD = views.etcd()[1]
HEALTHY_PATRONI = views.patroni()[1]
HEALTHY_NODES = views.nodes()[1]
