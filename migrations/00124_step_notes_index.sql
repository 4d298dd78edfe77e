-- Finds the few steps that have such notes.

-- +goose NO TRANSACTION
-- +goose Up
-- +goose ENVSUB ON
-- +goose StatementBegin
DROP INDEX CONCURRENTLY IF EXISTS "${COPPICE_SCHEMA:-coppice}".period_steps_noted;
-- +goose StatementEnd
-- +goose StatementBegin
CREATE INDEX CONCURRENTLY period_steps_noted ON "${COPPICE_SCHEMA:-coppice}".period_steps (root_id) WHERE outdated_at IS NOT NULL OR unrepaired;
-- +goose StatementEnd
-- +goose StatementBegin
COMMENT ON TABLE "${COPPICE_SCHEMA:-coppice}".goose_db_version IS 'Coppice schema version 124; oldest program version 1';
-- +goose StatementEnd
