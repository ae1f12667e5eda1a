"""Stores five orders a second through a pool of asyncpg."""

import asyncio
import itertools
import os
import time

import asyncpg


async def main():
    pool = await asyncpg.create_pool(os.environ["DATABASE_URL"])
    for number in itertools.count(time.time_ns()):
        try:
            await pool.execute("insert into orders values ($1)", number)
            print(f"{time.time():.3f} stored {number}", flush=True)
        except (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError) as error:
            print(f"{time.time():.3f} {error}", flush=True)
        await asyncio.sleep(0.2)


asyncio.run(main())
