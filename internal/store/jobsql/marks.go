package jobsql

// Marks (docs/internals/claim.md, Unpark requests) tell careful claims that parked jobs may be able to start.

// UnparkKeys aggregates a queue's rows, each with a group_key or a limit_key, into one mark.
const UnparkKeys = `array_agg(group_key), array_agg(limit_key)`

// RequestUnparkSQL records that jobs with the given groups and limits have left or changed.
const RequestUnparkSQL = `INSERT INTO {s}.marks (queue, group_keys, limit_keys) VALUES ($1::text, $2::text[], $3::text[])`
