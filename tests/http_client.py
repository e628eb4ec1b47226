"""HTTP requests to a server that a test has started.

By default, httpx gives up after five seconds. That is a hidden assertion about time, which fails on a busy machine.
These functions wait long enough that only a hung server fails them.
"""

from functools import partial

import httpx

HUNG_AFTER_SECONDS = 120.0

request = partial(httpx.request, timeout=HUNG_AFTER_SECONDS)  # noqa: TID251
get = partial(request, "GET")
post = partial(request, "POST")
put = partial(request, "PUT")
delete = partial(request, "DELETE")
