"""Asks for the password once a host has demanded one. The threads that connect to hosts never use the terminal."""

from __future__ import annotations

import getpass
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

import typer

from etcd_renumber.cli.terminal import ERASE_LINE
from etcd_renumber.inputs.password import PASSWORD, read_supplied_password, rejection_error
from etcd_renumber.model.problem import Refused

ATTEMPTS = 3
Result = TypeVar("Result")


def with_password(query: Callable[[], Result]) -> Result:
    """Run a query of hosts. If one demands a password, ask for it and run the query again. Raises Refused."""
    read_supplied_password()
    try:
        result = query()
    except Refused:
        if not _ask_for_password():
            raise
        return query()
    return query() if _ask_for_password() else result


def _ask_for_password() -> bool:
    """Return whether a password was missing, and the user has now typed it. Raises Refused."""
    if PASSWORD.value or PASSWORD.is_declined or not PASSWORD.demanded_by or not sys.stdin.isatty():
        return False
    if sys.stderr.isatty():
        typer.echo(ERASE_LINE, nl=False, err=True)
    # One host tests the password, so that a typing error does not count as a failed login on all.
    target = min(PASSWORD.demanded_by)
    for _ in range(ATTEMPTS):
        PASSWORD.rejected_by.clear()
        PASSWORD.value = os.fsencode(getpass.getpass(f"Password for ssh and sudo on {target.strip('()')}: "))
        if not PASSWORD.value:
            PASSWORD.is_declined = True
            return False
        with suppress(Refused):
            PASSWORD.demanded_by[target]()
        if not PASSWORD.rejected_by:
            return True
        typer.echo("The password was rejected.", err=True)
    raise Refused(rejection_error(target))
