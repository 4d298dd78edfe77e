import os
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

import worker_app
from support import PROXY, TIMEOUT, Case, admin, eventually

import coppice


def exists(pid):
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


class ProcessesTest(Case):
    def app(self, processes=1, **options):
        return worker_app.create(queues=self.queue, processes=processes, **options)

    def command(self, *args):
        line = [sys.executable, "-m", "coppice", "worker", *args, "--queue", self.queue]
        process = subprocess.Popen(line, cwd=Path(__file__).parent, stderr=subprocess.PIPE, text=True)
        self.addCleanup(lambda: (process.kill(), process.wait(), process.stderr.close()))
        return process

    def hang(self, how, **fields):
        """Returns a job once it runs, its process, and a connection that ends with that process and its subprocess."""
        with socket.create_server(("127.0.0.1", 0)) as server:
            server.settimeout(TIMEOUT)
            id = self.insert("hang", args={"port": server.getsockname()[1], "how": how}, max_attempts=1, **fields)
            connection = server.accept()[0]
        self.addCleanup(connection.close)
        connection.settimeout(TIMEOUT)
        return id, int(connection.recv(100)), connection

    def test_a_crash_fails_only_its_job(self):
        self.start(self.app(2))
        healthy, _, connection = self.hang("read")
        for number, text in ((signal.SIGSEGV, "signal 11"), (signal.SIGKILL, "lack of memory"), (0, "status 7")):
            id = self.insert("crash", args=int(number), max_attempts=1)
            self.assertIn(text, self.raised(coppice.JobDeadError, self.wait, id).error)
        eventually(lambda: "about to crash" in str(admin(f"/jobs/{id}/logs")))
        connection.sendall(b"x")
        self.assertEqual(self.wait(healthy), "x")

    def test_a_crash_is_not_retried_if_a_lost_job_would_not_be(self):
        for route in ("/direct", "/lossy"):  # the second has its claim sent again
            id = self.insert(on_lost="dead_letter")
            self.worker(worker_app.crash, coppice.Client(PROXY + route), processes=1).run(until_idle=True)
            self.assertEqual(admin(f"/jobs/{id}")["state"], "dead")

    def test_a_timeout_kills_the_handler_and_its_subprocess(self):
        self.start(self.app())
        id, _, connection = self.hang("lock", timeout=5, group=self.queue)
        self.assertIn("timed out", self.raised(coppice.JobDeadError, self.wait, id).error)
        self.assertEqual(connection.recv(1), b"")
        self.wait(self.insert("pid", group=self.queue))

    def test_a_cancelled_handler_leaves_no_subprocess(self):
        self.start(self.app())
        id, _, connection = self.hang("cooperate")
        eventually(lambda: admin(f"/jobs/{id}").get("progress") == 0.5)
        admin("/jobs/cancel", {"ids": [id]})
        self.raised(coppice.JobCancelledError, self.wait, id)
        self.assertEqual(connection.recv(1), b"")

    def test_a_shutdown_kills_a_stuck_handler_and_releases_its_job(self):
        ended = self.start(worker := self.app(grace=0))
        id, _, connection = self.hang("lock")
        worker.stop()
        ended.result(TIMEOUT)
        self.assertEqual([connection.recv(1), admin(f"/jobs/{id}")["state"]], [b"", "ready"])

    def test_a_killed_worker_leaves_no_process(self):
        worker = self.command("worker_app:worker", "--processes", "1")
        _, _, connection = self.hang("lock" if sys.platform == "linux" else "read")
        worker.kill()
        self.assertEqual(connection.recv(1), b"")

    def test_a_signal_to_every_process_lets_the_job_finish(self):
        worker = self.command("worker_app:worker", "--processes", "1")
        self.assertEqual(self.wait(self.insert("lambda")), worker.pid)
        id, pid, connection = self.hang("read")
        os.kill(pid, signal.SIGTERM)
        worker.terminate()
        connection.sendall(b"x")
        self.assertEqual([self.wait(id), worker.wait(TIMEOUT)], ["x", 0])

    def test_processes_are_replaced_by_count_and_memory(self):
        ids = [self.insert("pid", args=size) for size in (0, 0, 0, 0, 200 << 20, 0)]
        self.app(max_jobs_per_process=3, max_memory_per_process=200).run(until_idle=True)
        pids = [self.wait(id) for id in ids]
        self.assertEqual([pids.index(pid) for pid in pids], [0, 0, 0, 3, 3, 5])
        self.assertFalse(any(map(exists, pids)))

    def test_the_death_of_an_idle_process_costs_no_attempt(self):
        self.start(self.app())
        os.kill(pid := self.wait(self.insert("pid")), signal.SIGKILL)
        eventually(lambda: not exists(pid))
        self.assertNotEqual(self.wait(self.insert("pid", max_attempts=1)), pid)

    def test_jobs_have_the_same_features_in_both_modes(self):
        for processes in (0, 2):
            terms = [self.job("term", key="a", args={"n": 1}), self.job("term", key="b", args={"n": 10}, after=["a"])]
            children = [self.job("sum", children=terms), self.job("term", args={"n": "x"})]
            ids = self.client.insert(self.job("sum", on_dead="proceed", children=children)).ids
            self.app(processes).run(until_idle=True, wait_for_retries=True)
            self.assertEqual(self.wait(ids[0]), [[[[1, 11], []]], ["term"]])
            self.assertIn("library: saved", admin(f"/jobs/{ids[2]}/logs")["attempts"][0]["text"])

    def test_handlers_can_fork_and_leave_a_pool(self):
        for processes in ("0", "1"):
            id = self.insert("pool", max_attempts=1)
            worker = self.command("worker_app:create", "--processes", processes, "--until-idle")
            self.assertEqual([self.wait(id), worker.wait(TIMEOUT)], [3, 0])

    def test_handlers_that_a_process_cannot_load_are_refused(self):
        id = self.insert()
        self.assertIn("top level", str(self.raised(ValueError, self.worker(lambda job: None, processes=1).run)))
        with tempfile.TemporaryDirectory() as folder:
            script = Path(folder, "unguarded.py")
            script.write_text(
                f"from coppice import *\nw = Worker(Client(), queues={self.queue!r}, processes=1)\nw.handler('task')(id)\nw.run()"
            )
            ended = subprocess.run([sys.executable, script], capture_output=True, text=True, timeout=TIMEOUT)
        self.assertIn("cannot start a process", ended.stderr.splitlines()[-1])
        self.assertEqual(admin(f"/jobs/{id}")["state"], "ready")

    def test_the_command_exits_although_a_handlers_thread_hangs(self):
        self.insert("thread")
        self.assertEqual(self.command("worker_app:worker", "--until-idle").wait(TIMEOUT), 0)

    def test_the_command_explains_its_refusals(self):
        for line, text in {
            "worker_app": "name a module",
            "absent.jobs:worker": "no module 'absent.jobs'",
            "worker_app:absent": "has no 'absent'",
            "worker_app:pid": "not a coppice.Worker",
            "worker_app:worker --health here": "health is a PORT",
            "worker_app:worker --max-jobs-per-process 5": "needs processes",
            "worker_app:worker --wait-for-retries": "needs until_idle",
        }.items():
            process = self.command(*line.split())
            self.assertIn(text, process.communicate(timeout=TIMEOUT)[1])
            self.assertEqual(process.returncode, 2)
