from unittest import mock

from support import Case

from coppice._http import Transport


class AnnouncedLogsTest(Case):
    def test_an_outcome_announces_its_log_until_an_older_server_refuses_that(self):
        announced = []
        request = Transport.request

        def older(transport, method, path, *args, **options):
            if method == "POST" and path.endswith("/settle"):
                announced.append(b'"logged":true' in args[0])
                if announced[-1]:
                    return {"outcomes": [{"status": "invalid", "error": 'unknown field "logged"'}]}
            return request(transport, method, path, *args, **options)

        def handler(job):
            if job.args:
                job.logger.info("paid")
            return job.attempt

        with mock.patch.object(Transport, "request", older):
            self.start(self.worker(handler))
            for logs in (False, True, True):
                self.assertEqual(self.wait(self.insert(args=logs)), 1)
        self.assertEqual(announced, [False, True, False, False])
