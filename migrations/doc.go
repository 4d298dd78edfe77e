// Package migrations contains Coppice's schema as goose SQL files, and applies them to a PostgreSQL database.
//
// All tables are in one schema, which is [DefaultSchema] unless the caller names another. There are five equivalent
// ways to apply the files:
//
//   - From a program: [New] or [ForPool], then [Migrator.Up].
//
//   - From the command line: coppice migrate up.
//
//   - Among an application's own migrations: [WriteFiles] writes them for golang-migrate or goose.
//
//   - Manually: [Print] writes the installation as SQL for psql, and [PrintUpgrade] the migrations that an existing schema lacks.
//
//   - With plain goose, from this folder, once the schema exists:
//
//     COPPICE_SCHEMA=jobs goose -table jobs.goose_db_version postgres "$URL" up
//
// Plain goose neither escapes the variable nor quotes the table's name, so it works only for schema names made of
// lower-case letters, digits and underscores. The other ways accept any name that [ValidSchema] accepts.
//
// Applied versions are recorded in the schema's goose_db_version table, so two schemas of one database may be at
// different versions. Do not use a schema in which your program keeps its own goose versions, as many do in public:
// each would mistake the other's migrations for its own.
//
// # A new database
//
// Every way but plain goose fills an empty schema from the folder schema, in one transaction and without concurrent index
// builds. The catalog, rows and privileges are those that the migrations give.
//
// # Going back
//
// Migrations have no Down sections, so returning to an earlier version means restoring a backup. [Migrator.DownTo] uninstalls Coppice.
// Do not run plain goose's down: it would only forget that a version was applied.
//
// # Concurrent migrations
//
// Up, UpTo and DownTo hold a transaction-level advisory lock named after the schema. A second caller waits,
// finds nothing left to do, and succeeds. Because it is not a session lock, it works through PgBouncer in transaction
// mode, and it is released if the program dies.
//
// They open and close two connections of their own, one for the lock and one for the work, so they do not depend on
// the caller's pool. A PgBouncer needs two spare server connections. The role needs only CREATE on the database, or
// an existing schema in which it may create tables.
//
// A caller may hold an advisory lock of its own, for which other replicas wait. A concurrent index build would wait for them
// forever. Up detects that from a third connection, and builds the index in a transaction, which blocks writes to the table.
// If a migration would index more than 64 MiB that way, Up fails within seconds and names the lock. Call it again outside that lock.
//
// # Migrating under load
//
// When a [Migrator] runs a migration in a transaction, it waits at most half a second for each lock that blocks
// others. It then rolls back, so that the statements queued behind it proceed, and tries again after a backoff of up
// to five seconds, until the context ends. It therefore outlasts a long transaction. The output of [PrintUpgrade] has the
// same timeouts but does not try again. Plain goose uses the session's lock_timeout.
//
// # Migrations that need a stop
//
// A program's version, here, is the schema version that it was built for: [Latest]. Every migration after the first declares the
// oldest program version that can use the schema. [Check] and [Migrator.Up] accept a newer schema whose declaration includes the program.
//
// A migration that only adds leaves that declaration as it was, and workers keep running. Any other, such as 152, declares its own
// version, and needs a stop of all workers, schedulers and servers:
//
//   - While the lease of any worker is live, the upgrade fails at once with [ErrWorkersRunning], and names the workers. It checks
//     before the first pending migration, so the schema stays at a version that they can use.
//
//   - The migration is one transaction. If it fails or is interrupted, the old programs still work, and it can be repeated.
//
//   - A worker whose lease has expired may only be frozen. The migration gives its row and its running jobs a new worker ID, so it can
//     neither renew, claim nor settle when it wakes. A new reaper rescues those jobs; an old one cannot.
//
//   - Schedulers and servers hold no lease, so the migration cannot find them. Since version 152 they check the version as they run,
//     as workers do, and exit.
//
// # Writing a migration
//
// A file is named NNNNN_words.sql and has only an Up section. It writes the schema as
// "${COPPICE_SCHEMA:-coppice}", double quotes included, under an ENVSUB ON annotation. Because goose expands
// variables there, a dollar sign meant for the server is doubled: a function's body goes between $$$$ and $$$$. In a
// string literal the placeholder must come first, as in nextval('"${COPPICE_SCHEMA:-coppice}".job_id'). A file
// neither creates nor drops the schema, because the version table is in it.
//
// The tests of this package enforce these rules for every file:
//
//   - It is never edited once it is released. Its checksum then goes into testdata/checksums.
//
//   - It makes the declaration:
//
//     COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version
//     IS 'Coppice schema version 3; oldest program version 1';
//
//   - No function has the schema's name in its body, and every table has a replica identity.
//
// A migration that lets workers run must also follow these:
//
//   - It only adds. It drops, renames and retypes nothing, and neither rewrites nor scans an existing table under a lock that blocks
//     writers. It may drop a function that only triggers call, which has a leading underscore, after locking their tables.
//
//   - An index on an existing table is built CONCURRENTLY, in a file that is marked NO TRANSACTION. Such a file must be able to run
//     again after any failure, so it first drops the index, CONCURRENTLY and IF EXISTS.
//
// Any other needs a stop, and may change anything. Copy the top of 00152_plain_values.sql. It locks the table of workers, checks for
// live ones between two comments that this package looks for, locks the other tables, and renumbers the remaining workers. Convert the
// stored data in the same file, and write no code for the programs that it shuts out. Their inserts of plain jobs must keep working,
// and an insert in a form that the new programs would misread must fail on a constraint.
//
// # Changing the schema
//
// The folder schema is written by hand, by subject: each table with its columns, and then its indexes, functions and triggers. Edit it
// first. All changes between two releases go into one migration. Write its changes of tables, indexes and data by hand, between the two
// generated parts, which make generate fills with the functions and triggers that differ from the last release. A function whose
// signature changes is dropped, and loses the grants of users. A test checks that the folder and the migrations give the same schema.
package migrations
