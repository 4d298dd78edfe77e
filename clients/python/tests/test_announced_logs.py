from unittest import mock

from support import Case

from coppice._http import Transport


class AnnouncedLogsTest(Case):
    def test_an_outcome_announces_its_log(self):
        announced = []
        request = Transport.request

        def recording(transport, method, path, *args, **options):
            if method == "POST" and path.endswith("/settle"):
                announced.append(b'"logged":true' in args[0])
            return request(transport, method, path, *args, **options)

        def handler(job):
            if job.args:
                job.logger.info("paid")
            return job.attempt

        with mock.patch.object(Transport, "request", recording):
            self.start(self.worker(handler))
            for logs in (False, True):
                self.assertEqual(self.wait(self.insert(args=logs)), 1)
        self.assertEqual(announced, [False, True])
