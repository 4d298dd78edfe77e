-- Blocked jobs, by the dependency that they watch.
-- Its expressions match no other index, which the planner might prefer after an analysis that found no blocked jobs.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".jobs_blocked;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY jobs_blocked ON "${COPPICE_SCHEMA:-coppice}".jobs
  ((coalesce(parent_id, 0)), (coalesce(waits_for, (meta ->> 'coppice.after')::json ->> -1) COLLATE "C"))
  WHERE NOT sealed AND seal_by BETWEEN '2200-01-01Z' AND '9999-01-01Z' AND num_nulls(closing) = 1;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 35; oldest program version 1';
-- +goose StatementEnd
