"""Workers with processes whose program is a __main__.py."""

import subprocess
import sys
import tempfile
from pathlib import Path

from support import TIMEOUT, Case, admin

WORKER = """
from __future__ import annotations
import dataclasses, sys, coppice
worker = coppice.Worker(coppice.Client(), queues=sys.argv[1], processes=1)
"""
HANDLER = """
@dataclasses.dataclass
class Term:
    n: int

@worker.handler("task")
def double(job: coppice.Job[Term]):
    return 2 * job.args.n
"""
IMPORT = "from .jobs import worker\n"
LAMBDA = "worker.handler('task')(lambda job: 2 * job.args['n'])\n"
RUN = "worker.run(until_idle=True)\n"
GUARDED = "if __name__ == '__main__': " + RUN


class MainModuleTest(Case):
    def run_app(self, command, main, jobs=""):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "app").mkdir()
            for name, text in {"__init__": "", "__main__": main, "jobs": jobs}.items():
                Path(folder, "app", name + ".py").write_text(text)
            line = [sys.executable, *command.split(), self.queue]
            return subprocess.run(line, cwd=folder, capture_output=True, text=True, timeout=TIMEOUT)

    def test_processes_find_the_handlers(self):
        for name, program in {
            "a package": ("-m app", WORKER + HANDLER + GUARDED),
            "a folder": ("app", WORKER + HANDLER + GUARDED),
            "a lambda for an imported worker": ("-m app", IMPORT + LAMBDA + GUARDED, WORKER),
            "no guard, and no handler that needs one": ("-m app", IMPORT + RUN, WORKER + HANDLER),
        }.items():
            with self.subTest(name):
                id, ended = self.insert(args={"n": 4}, max_attempts=1), self.run_app(*program)
                self.assertEqual(ended.returncode, 0, ended.stderr)
                self.assertEqual(self.wait(id), 8)

    def test_a_missing_guard_is_named(self):
        id, ended = self.insert(), self.run_app("-m app", WORKER + HANDLER + RUN)
        self.assertRegex(ended.stderr.splitlines()[-1], 'runs the worker again.*if __name__ == "__main__"')
        self.assertEqual(admin(f"/jobs/{id}")["state"], "ready")
