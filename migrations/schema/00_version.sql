-- This folder installs a new database, file by file in the order of their names, in one transaction. It is plain SQL for the default
-- schema. The numbered migrations bring an existing database to the same state. To change both, see "Changing the schema" in ../doc.go.

-- The migrator creates this table, in which goose records the applied versions. Programs read its comment, which needs no privilege.
COMMENT ON TABLE coppice.goose_db_version IS 'Coppice schema version 152; oldest program version 152';

-- The file of "coppice migrate files" that applied the version. Only the files of 0.6.0 use it, which applications keep in their histories.
ALTER TABLE coppice.goose_db_version ADD COLUMN IF NOT EXISTS applied_by_file text;

-- Functions learn their schema from the type of a parameter, such as notify. The caller cannot change that type, and it follows the
-- schema to a new name.
CREATE DOMAIN coppice.notify_flag AS boolean;
