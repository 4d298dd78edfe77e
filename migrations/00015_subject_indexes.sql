-- Finds the live and dead jobs of a subject, by origin. Both are keys of meta, which older programs copy when they move
-- a job. Jobs without a subject get no index entries, and their meta is not parsed.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".jobs_subject;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY jobs_subject ON "${COPPICE_SCHEMA:-coppice}".jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;
-- +goose StatementEnd
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".dead_jobs_subject;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY dead_jobs_subject ON "${COPPICE_SCHEMA:-coppice}".dead_jobs (
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.subject') > 0 THEN meta ->> 'coppice.subject' END, '')) COLLATE "C",
  (coalesce(CASE WHEN strpos(meta::text, 'coppice.origin') > 0 THEN meta ->> 'coppice.origin' END, '')) COLLATE "C"
) WHERE strpos(meta::text, 'coppice.subject') > 0;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 15; oldest program version 1';
-- +goose StatementEnd
