"""A production-like cluster, as a DBA inherits it. Recipes that change or copy data are tested on it.

    async def test_recipe(production):
        await production.run("pgha1", commands)
        await production.assert_whole()

The fixture `production` is the tutorial's cluster in synchronous mode, after two changes of the leader. pgha1 leads.

| part             | where                                                                                        |
|------------------|----------------------------------------------------------------------------------------------|
| tables           | `customers` and `invoices`, with identity columns and a foreign key, in the database postgres |
| links            | `pg_wal` is in /pgdata/wal, and `invoices` in the tablespace /pgdata/tablespace              |
| settings         | `work_mem` and `shared_preload_libraries` in postgresql.base.conf                            |
| archive          | pgBackRest with a full backup, in a repository on pgha5                                      |
| subscriber       | the partner, a server on port 5440 of pgha4, reads the slot `reports`, which is below `slots` |
| own subscription | the cluster reads the table `prices` from the partner                                        |
| application      | on pgha4, adds an invoice and a price four times a second                                    |

For another cluster, create a `ProductionCluster` with its servers and paths.
Then call `add_production_features`, or some functions of `parts`.
"""

from tests.support.live.production.cluster import ProductionCluster
from tests.support.live.production.parts import add_production_features

__all__ = ["ProductionCluster", "add_production_features"]
