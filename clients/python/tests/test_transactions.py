import contextlib
import os
import unittest
from unittest import mock

from libraries import needs
from support import PROXY, Case, admin, control

import coppice

DATABASE = os.environ["TEST_DATABASE_URL"]
OTHER = {"schema": os.environ["TEST_SCHEMA"], "allow_plaintext": True}
ARGS = {"n": 2**70, "text": "é😀 100% :name $1 '\\"}


class TransactionTest(Case, unittest.IsolatedAsyncioTestCase):
    def connect(self, driver="psycopg", **options):
        connection = needs(driver).connect(DATABASE, **options)
        self.addCleanup(connection.close)
        return connection

    def visible(self):
        return {job["id"] for job in admin("/jobs?queue=" + self.queue)["jobs"]}

    def check(self, transaction, through):
        before = self.visible()
        self.client.insert_tx(through, self.job(children=[self.job()]))
        self.client.insert_tx(through, self.job(), **OTHER)
        transaction.rollback()
        job = self.client.insert_tx(through, self.job(args=ARGS))
        self.assertEqual(self.visible(), before)
        transaction.commit()
        self.assertEqual((self.visible() - before, admin(f"/jobs/{job.id}")["args"]), ({job.id}, ARGS))

    async def check_async(self, begin, through):
        client, before = coppice.AsyncClient(), self.visible()
        with contextlib.suppress(ZeroDivisionError):
            async with begin():
                await client.insert_tx(through, self.job())
                await client.insert_tx(through, self.job(), **OTHER)
                raise ZeroDivisionError
        async with begin():
            job = await client.insert_tx(through, self.job(args=ARGS))
            self.assertEqual(self.visible(), before)
        self.assertEqual((self.visible() - before, admin(f"/jobs/{job.id}")["args"]), ({job.id}, ARGS))
        self.assertIn("needs AsyncClient", str(self.raised(TypeError, self.client.insert_tx, through, self.job())))

    def test_psycopg(self):
        rows = needs("psycopg.rows")
        for factory in (rows.tuple_row, rows.dict_row, rows.namedtuple_row, rows.scalar_row):
            connection = self.connect(row_factory=factory)
            self.check(connection, connection)
            self.check(connection, connection.cursor())

    def test_psycopg2(self):
        connection = self.connect("psycopg2")
        self.check(connection, connection)
        self.check(connection, connection.cursor(cursor_factory=needs("psycopg2.extras").RealDictCursor))

    def test_django(self):
        options = needs("psycopg.conninfo").conninfo_to_dict(DATABASE)
        database = {"ENGINE": "django.db.backends.postgresql", "NAME": options.pop("dbname"), "OPTIONS": options, "AUTOCOMMIT": False}
        needs("django.conf").settings.configure(DATABASES={"default": database}, LOGGING_CONFIG=None, TIME_ZONE=None)
        needs("django").setup()
        with contextlib.closing(needs("django.db").connection) as connection:
            self.check(connection, connection)
            self.check(connection, connection.cursor())

    def test_sqlalchemy(self):
        engine = needs("sqlalchemy").create_engine("postgresql+psycopg2://", creator=lambda: self.connect("psycopg2"))
        with engine.connect() as connection, needs("sqlalchemy.orm").Session(engine) as session:
            self.check(connection, connection)
            self.check(session, session)
        self.assertIn("not Engine", str(self.raised(TypeError, self.client.insert_tx, engine, self.job())))

    async def test_async_psycopg(self):
        async with await needs("psycopg").AsyncConnection.connect(DATABASE) as connection:
            await self.check_async(connection.transaction, connection)
            await self.check_async(connection.transaction, connection.cursor())
        with self.assertRaisesRegex(TypeError, "needs Client"):
            await coppice.AsyncClient().insert_tx(self.connect(), self.job())

    async def test_asyncpg(self):
        connection = await needs("asyncpg").connect(DATABASE.replace("@:/", "@/"))  # it misreads an empty host and port
        self.addAsyncCleanup(connection.close)
        await self.check_async(connection.transaction, connection)

    async def test_async_sqlalchemy(self):
        driver, sqlalchemy = needs("psycopg"), needs("sqlalchemy.ext.asyncio")
        engine = sqlalchemy.create_async_engine("postgresql+psycopg://", async_creator=lambda: driver.AsyncConnection.connect(DATABASE))
        self.addAsyncCleanup(engine.dispose)
        async with sqlalchemy.AsyncSession(engine) as session:
            await self.check_async(session.begin, session)

    def test_dedup_outcomes_are_those_of_the_api(self):
        connection = self.connect(autocommit=True)
        for fields in ({}, {}, {"on_duplicate": "replace", "args": 2}, {"on_duplicate": "skip", "children": [self.job()]}):
            want = self.client.insert(self.job(dedup_key="by the API", **fields))
            got = self.client.insert_tx(connection, self.job(dedup_key="by SQL", **fields))
            self.assertEqual((got.duplicate, got.replaced), (want.duplicate, want.replaced), fields)
        self.worker(lambda job: job.args).run(until_idle=True)
        self.assertEqual(self.wait(got), 2)

    def test_an_invalid_job_names_its_field(self):
        error = self.raised(
            needs("psycopg").DataError, self.client.insert_tx, self.connect(), self.job(children=[self.job(priority=99999)])
        )
        self.assertIn("children[0].priority", str(error))

    def test_another_schema_without_a_server(self):
        client, connection, sql = coppice.Client(PROXY + "/down", retry_for=0), self.connect(), needs("psycopg.sql")
        self.assertIn("allow_plaintext", str(self.raised(coppice.UnavailableError, client.insert_tx, connection, self.job())))
        job = client.insert_tx(connection, self.job(), **OTHER)
        rows = connection.execute(sql.SQL("SELECT id FROM {}.jobs").format(sql.Identifier(OTHER["schema"])))
        self.assertEqual(rows.fetchall(), [(job.id,)])

    def test_a_later_outage_does_not_stop_inserts(self):
        connection = self.connect()
        self.client.insert_tx(connection, self.job())
        control("kill")
        self.addCleanup(control, "start")
        with mock.patch("coppice._sql._REFRESH_AFTER", 0):
            self.assertFalse(self.client.insert_tx(connection, self.job()).duplicate)

    def test_plaintext_is_refused_if_the_server_encrypts(self):
        client, connection = coppice.Client(os.environ["TEST_ENCRYPTING_URL"]), self.connect(autocommit=True)
        for schema in (None, "coppice"):
            self.assertIn("encrypts", str(self.raised(coppice.CoppiceError, client.insert_tx, connection, self.job(), schema=schema)))
        job = client.insert_tx(connection, self.job(), allow_plaintext=True)
        self.assertEqual(self.visible(), {job.id})

    def test_every_job_with_room_gets_the_trace_context(self):
        children = [self.job(meta={"a": "b"}), self.job(meta={"traceparent": "own"}), self.job(meta={"full": "<" * 2728})]
        client = coppice.Client(trace_context=lambda: {"traceparent": "new"})
        client.insert_tx(self.connect(autocommit=True), self.job(children=children))
        self.assertEqual([admin(f"/jobs/{id}")["meta"].get("traceparent") for id in sorted(self.visible())], ["new", "new", "own", None])
        self.assertEqual(children[0]["meta"], {"a": "b"})
