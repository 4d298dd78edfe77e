package integrity

import (
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/periods/needs"
	"github.com/coppicehq/coppice/store/storetype"
)

// StepNeeds is the invariant that a step is blocked until it is released, and is released once its needs are met.
const StepNeeds storetype.Invariant = "step_needs"

// stepNeedsRule finds the steps that were unblocked without a release, and those that no releaser will look at although they could start.
const stepNeedsRule = `SELECT c.id AS job, c.root_id AS root,
		CASE WHEN c.blocked THEN 'it is blocked, and waits for no unmet need' ELSE 'it is not blocked, and its needs were not checked' END AS detail
	FROM (SELECT id, root_id, parent_id, ` + jobsql.After + ` AS keys, ` + jobsql.BlockedBeforeStart + ` AS blocked
		FROM {s}.jobs WHERE parent_id = root_id AND closing IS NULL AND ` + jobsql.HasNeeds + ` AND ` + jobsql.AwaitsDecryption + ` IS NOT TRUE OFFSET 0) c
	LEFT JOIN {s}.need_steps s ON s.job_id = c.id
	WHERE CASE WHEN NOT c.blocked THEN s.job_id IS NOT NULL AND s.released_at IS NULL
		WHEN c.root_id IN (SELECT root_id FROM {s}.need_checks) OR EXISTS (SELECT FROM {s}.need_checks WHERE upstream IS NOT NULL)
			OR (SELECT closing IS NOT NULL FROM {s}.jobs WHERE id = c.root_id) THEN false
		WHEN s.job_id IS NULL OR s.released_at IS NOT NULL THEN true
		WHEN s.waiting_since IS NULL THEN NOT EXISTS (SELECT FROM unnest(c.keys) AS k(key) WHERE NOT EXISTS (` + jobsql.ResultByKey + `))
		ELSE NOT EXISTS (SELECT FROM {s}.need_edges e WHERE e.job_id = c.id AND ` + needs.Unmet + `) END`

// blockEarlySQL blocks the first kind again. recheckStuckSQL has a releaser start over with the second, and records that a step which
// could not be blocked has begun.
const (
	blockEarlySQL = `INSERT INTO {s}.need_checks (root_id) SELECT root FROM (` + stepNeedsRule + ` OFFSET 0) v WHERE {s}.block_for_needs({name}, job)`

	recheckStuckSQL = `WITH v AS MATERIALIZED (` + stepNeedsRule + `), listed AS (
		INSERT INTO {s}.need_steps (job_id, root_id, name, declared, released_at)
		SELECT id, root_id, coalesce(child_key, kind), meta ->> '` + reserved.Needs + `', CASE WHEN NOT ` + jobsql.Blocked + ` THEN now() END
		FROM {s}.jobs WHERE id IN (SELECT job FROM v) AND root_id IN (SELECT root_id FROM {s}.period_runs)
		ON CONFLICT (job_id) DO UPDATE SET released_at = excluded.released_at, resolved = false
	) INSERT INTO {s}.need_checks (root_id) SELECT root FROM v`
)

// withoutNeeds leaves the blocked jobs c that have needs to stepNeedsRule.
const withoutNeeds = ` AND NOT (SELECT ` + jobsql.HasNeeds + ` FROM {s}.jobs WHERE id = c.id)`
