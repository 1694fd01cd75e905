"""Gives each generated request its own session.

A node treats a repeated session number as a retry, and returns the first outcome even if that was another route's.
"""

import re
import uuid

import schemathesis


@schemathesis.hook
def before_call(context, case, kwargs):
    session = case.headers.get("Jettra-Session")
    if isinstance(session, str):
        case.headers["Jettra-Session"] = re.sub(r"^[^;]{1,128};", f"{uuid.uuid4()};", session)
