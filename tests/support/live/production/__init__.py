"""A cluster with a past, as a DBA inherits it. Recipes that change or copy data are tested on it.

    async def test_recipe(past):
        await past.run("pgha1", commands)
        await past.assert_whole()

The fixture `past` is the tutorial's cluster in synchronous mode, after two changes of the leader. pgha1 leads.

| part             | where                                                                                        |
|------------------|----------------------------------------------------------------------------------------------|
| tables           | `customers` and `invoices`, with identity columns and a foreign key, in the database postgres |
| links            | `pg_wal` is in /pgdata/wal, and `invoices` in the tablespace /pgdata/tablespace              |
| settings         | `work_mem` and `shared_preload_libraries` in postgresql.base.conf                            |
| archive          | pgBackRest with a full backup, in a repository on pgha5                                      |
| subscriber       | the partner, a server on port 5440 of pgha4, reads the slot `reports`, which is below `slots` |
| own subscription | the cluster reads the table `prices` from the partner                                        |
| application      | on pgha4, adds an invoice and a price four times a second                                    |

For another cluster, create a `Past` with its servers and paths. Then call `add_past`, or some functions of `parts`.
"""

from tests.support.live.production.cluster import Past
from tests.support.live.production.parts import add_past

__all__ = ["Past", "add_past"]
