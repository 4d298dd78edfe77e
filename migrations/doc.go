// Package migrations holds the tables of Coppice as goose SQL files, and brings
// a PostgreSQL schema up to them.
//
// Every table lives in one schema, [DefaultSchema] unless the caller names
// another. The files can be applied in four ways that agree on the result:
//
//   - by a program: [New] or [ForPool], then [Migrator.Up];
//
//   - by the command line: coppice migrate up, down, status;
//
//   - by hand: [Print] writes the whole as SQL for psql, or for another
//     migration tool, and [PrintUpgrade] what an existing schema lacks;
//
//   - by plain goose, from this folder, once the schema exists:
//
//     COPPICE_SCHEMA=jobs goose -table jobs.goose_db_version postgres "$URL" up
//
// Plain goose copies the variable into the SQL as it stands and does not quote
// the table's name, so it is for schema names of lower-case letters, digits and
// underscores. Everything else here takes any name that [ValidSchema] accepts.
//
// The versions applied are in the table goose_db_version of that schema, so two
// schemas of one database may be at different versions. It cannot be a schema in
// which a program keeps the versions of its own tables with goose, as many do in
// public: each would take the other's migrations for its own.
//
// # Many programs starting at once
//
// Up, UpTo, Down and DownTo hold a transaction-level advisory lock named after
// the schema for as long as they work. Whoever comes second waits, finds nothing
// left to do, and succeeds. The lock is not a session's: it works through
// PgBouncer in transaction mode, and a program that dies lets go of it.
//
// They open two connections of their own, one to hold the lock and one to work,
// and close both, so neither the size of the caller's pool nor its other users
// matter; a PgBouncer between needs two server connections to spare. A role needs
// no more than CREATE on the database, or an existing schema in which it may create
// tables.
//
// # Beside live traffic
//
// A migration that a [Migrator] runs in a transaction waits half a second at most
// for each lock that blocks others. Then it is rolled back, so that what has queued
// behind it goes on, and is tried again after a pause of up to five seconds, until
// the context ends. So it waits out a long transaction. The output of [Print] has
// the same timeouts and does not try again. Plain goose goes by the session's
// lock_timeout.
//
// # Older programs on a newer schema
//
// A program's version, here, is the schema version that it was built for: [Latest].
// Every migration after the first declares the oldest program version that can use
// it, and [Check] and [Migrator.Up] accept a newer schema whose declaration includes
// the program. Only Down needs a program that knows the migration.
//
// # Writing a migration
//
// A file is named NNNNN_words.sql and has an Up and a Down section. It spells the
// schema "${COPPICE_SCHEMA:-coppice}", double quotes included, under an ENVSUB ON
// annotation. As goose expands variables there, a dollar sign that should reach
// the server is written twice: the body of a function stands between $$$$ and
// $$$$. In a string literal the placeholder must come first, as in
// nextval('"${COPPICE_SCHEMA:-coppice}".job_id'). A file neither creates nor drops
// the schema: the version table is in it.
//
// The tests of this package hold every file to these rules:
//
//   - It is never edited once it is on main. Its checksum goes into testdata/checksums.
//
//   - Up makes the declaration, and Down restores the one before it:
//
//     COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version
//     IS 'Coppice schema version 3; oldest program version 1';
//
//   - Up only adds. It drops, renames and retypes nothing, and neither rewrites nor
//     scans an existing table under a lock that blocks writers.
//
//   - An index on an existing table is built CONCURRENTLY, in a file that says NO
//     TRANSACTION. Such a file must be able to run again after any failure, so it
//     first drops the index, CONCURRENTLY and IF EXISTS.
//
//   - No function has the schema's name in its body, and every table has a replica
//     identity.
//
//   - Down restores the schema of the version before it.
package migrations
