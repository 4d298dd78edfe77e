package jobsql

import (
	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/tree"
)

// A job that waits for dependencies is blocked, and has a blocked_on. It is also unsealed, so that no settle of a child makes it ready.
// Triggers unblock it (docs/internals/dependencies.md). The expressions are for unqualified rows.

const (
	// OnDependencies is the blocked_on of a new blocked job.
	OnDependencies = "dependencies"
	// Blocked is true of a job that is blocked, or was when it ended.
	Blocked = `(blocked_on IS NOT NULL)`
	// AllBlocked selects the live blocked jobs, unless they are ending. It is a range of jobs_unsealed.
	AllBlocked = `(NOT sealed AND closing IS NULL AND blocked_on IS NOT NULL)`
	// BlockedBelow selects the blocked children, unless they are ending, of the id that follows it. It matches jobs_blocked and no other
	// index, which the planner might prefer after an analysis that found no blocked jobs.
	BlockedBelow = Blocked + ` AND num_nulls(closing) = 1 AND coalesce(parent_id, 0) = `
	// ShownRound is the round as users see it: 0 for a blocked job that will not start as a finalizer.
	ShownRound = `CASE WHEN ` + BlockedLeaf + ` THEN 0 ELSE round END`
	// Open is true of a live job that takes more children, or a signal. It is a range of jobs_unsealed.
	Open = `(NOT sealed AND closing IS NULL AND blocked_on IS NULL)`
	// BySealDeadline sorts [Open] jobs in the order of that index. The planner does not see that their blocked_on is constant.
	BySealDeadline = `ORDER BY blocked_on, seal_by`
	// AwaitsDecryption is true of a blocked job that waits for a process that can read the result of a condition. It is a range of jobs_unsealed.
	AwaitsDecryption = `(NOT sealed AND closing IS NULL AND blocked_on = 'decryption')`
	// EvaluatedSoon is true for a step that has just begun to wait for its encrypted condition. After that, no process seems to have the key.
	EvaluatedSoon = `(` + AwaitsDecryption + ` AND age_from > now() - interval '30 seconds') IS TRUE`
	// Watched is the key of the one dependency whose end makes the triggers look at a blocked job. It follows parent_id in jobs_blocked.
	Watched = `coalesce(waits_for, (meta ->> '` + reserved.After + `')::json ->> -1) COLLATE "C"`
	// After is the keys of a job's own dependencies, as a text[].
	After = `ARRAY(SELECT json_array_elements_text(CASE WHEN ` + HasInputs + ` THEN (meta ->> '` + reserved.After + `')::json END) COLLATE "C")`
	// DeclaredAfter is After without the dependencies that a skipped step passed on, which only keep the order and are no inputs.
	DeclaredAfter = `CASE WHEN ` + HasPassedOn + ` THEN ARRAY(SELECT dependency FROM unnest(` + After + `) AS dependency
		WHERE to_json(dependency)::text <> ALL (string_to_array(coalesce(meta ->> '` + reserved.PassedOn + `', ''), chr(10)))) ELSE ` + After + ` END`
	// Conditions is the keys of the steps whose results decide whether a job runs, or NULL. They need not be its own dependencies.
	Conditions = `CASE WHEN ` + hasConditions + ` THEN ARRAY(SELECT json_array_elements_text((meta ->> '` + reserved.If + `')::json)) END`
	// IsGroup is true of a job that needs no handler. Every worker completes those of its queues.
	IsGroup = `kind = '` + tree.GroupKind + `'`

	// ResultByKey is a query for the row of results of the sibling of c with the key k.key. The range rules out results_pkey.
	ResultByKey = `SELECT * FROM {s}.results WHERE parent_id = c.parent_id AND child_key >= k.key AND child_key <= k.key ORDER BY child_key LIMIT 1`
	// ChildOutcome says how the keyed child in the row r of results has left: completed, skipped or cancelled.
	ChildOutcome = `coalesce(r.outcome, {s}.child_outcome({name}, r.parent_id, r.child_id, r.value IS NOT NULL))`
	// UnblockSQL unblocks or cancels the blocked children of the jobs $1, as far as is due. Those jobs must be locked.
	UnblockSQL = `SELECT {s}.unblock({name}, ARRAY(SELECT c.id FROM unnest($1::bigint[]) AS u(parent) CROSS JOIN LATERAL (
		SELECT id FROM {s}.jobs WHERE ` + BlockedBelow + `u.parent OFFSET 0) c), $1::bigint[])`
)
