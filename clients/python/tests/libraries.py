"""Optional libraries. Only a Python other than that of .ci/python-tools may lack them."""

import importlib
import os
import sys
import unittest


def needs(name):
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError:
        if os.path.exists(os.path.join(sys.prefix, "installed")):
            raise
        raise unittest.SkipTest(f"needs {name}") from None
