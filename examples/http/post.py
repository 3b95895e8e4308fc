"""Posts one entry exactly once, whatever fails on the way. Needs only the standard library.

PACIOLI_TOKEN=... python3 post.py http://127.0.0.1:3080/v1/books/shop INV/2026/1 "12.50 USD"
"""

import json
import os
import random
import sys
import time
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.parse import quote, urlsplit
from urllib.request import ProxyHandler, Request, build_opener


class Refused(Exception):
    """The entry was not booked."""


class OutcomeUnknown(Exception):
    """The entry may be booked. Post it again later, with the same key."""


def post(book_url, key, entry):
    # Every attempt sends the same key and body, so at most one of them books.
    body = json.dumps({**entry, "key": key}).encode()
    request = Request(f"{book_url}/entries/{quote(key, safe='')}", body, method="PUT")
    request.add_header("Content-Type", "application/json")
    url = urlsplit(book_url)
    is_local = url.hostname in ("localhost", "127.0.0.1", "::1")
    # Python would send even a request for this machine to the proxy in http_proxy.
    opener = build_opener(ProxyHandler({} if is_local else None))
    if token := os.environ.get("PACIOLI_TOKEN"):
        if url.scheme != "https" and not is_local:
            raise ValueError("a token needs https:// beyond this machine")
        request.add_header("Authorization", f"Bearer {token}")
    for attempt in range(10):
        pause = 0.1 * 2**attempt * random.uniform(0.5, 1)
        try:
            with opener.open(request, timeout=30) as answer:
                return json.load(answer)
        except HTTPError as error:
            if error.code < 500 and error.code not in (408, 429):
                # A refusal leaves the key free, so an earlier attempt that is delayed may still book it.
                failure = Refused if attempt == 0 else OutcomeUnknown
                raise failure(error.read().decode()) from None
            if (seconds := error.headers.get("Retry-After", "")).isdigit():
                pause += int(seconds)
        except (OSError, HTTPException, json.JSONDecodeError):
            pass  # No answer, or only a part of it.
        time.sleep(pause)
    raise OutcomeUnknown(key)


if __name__ == "__main__":
    book_url, key, amount = sys.argv[1:]
    line = {"debit": "bank", "credit": "wallets:ada", "amount": amount}
    print(json.dumps(post(book_url, key, {"lines": [line]})))
