"""A second attempt to set up a lab. A proof itself is never repeated."""

import traceback
import warnings

from tests.support.results import RepeatedSetUp


async def retry_set_up(set_up, *arguments):
    """Await `set_up`, and once more if it fails: a download or the engine can fail without a fault of ours."""
    try:
        return await set_up(*arguments)
    except Exception:
        warnings.warn(RepeatedSetUp(traceback.format_exc()), stacklevel=2)
    return await set_up(*arguments)
