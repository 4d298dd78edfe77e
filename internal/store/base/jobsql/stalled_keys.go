package jobsql

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// StalledKeys selects the dedup keys that some stalled jobs keep from being freed: their own, those of their ancestors, and those of
// the first 100 children of each of these that wait for dependencies. stalled selects their rows. The columns are those
// of [tree.StalledKey]: root_id, id, dedup_key and since. It takes only the keys that an insert has met since the stall, which
// note_refused_inserts records. It uses jobs_pkey, jobs_blocked and audit_tree, without locks.
func StalledKeys(stalled string) string {
	const columns = `root_id, id, parent_id, dedup_key, created_at, CASE WHEN ` + Stalled + ` THEN stalled_at END AS stalled_at`
	return `WITH RECURSIVE path AS (
		SELECT ` + columns + ` FROM (` + stalled + `) s
		UNION
		SELECT j.* FROM (SELECT DISTINCT parent_id FROM path) p CROSS JOIN LATERAL (
			SELECT ` + columns + ` FROM (SELECT * FROM {s}.jobs WHERE id = p.parent_id OFFSET 0) j WHERE closing IS NULL) j
	)
	SELECT DISTINCT p.root_id, j.id, j.dedup_key, refused.since
	FROM (SELECT *, min(stalled_at) OVER (PARTITION BY root_id) AS since FROM path) p CROSS JOIN LATERAL (
		SELECT p.id, p.dedup_key, p.created_at
		UNION ALL (SELECT id, dedup_key, created_at FROM {s}.jobs WHERE ` + BlockedBelow + `p.id LIMIT 100)) j
	CROSS JOIN LATERAL (SELECT min(at) FILTER (WHERE job_id = j.id AND action = 'refuse_insert' AND at >= p.since) AS since FROM {s}.audit
		WHERE root_id = p.root_id AND j.dedup_key IS NOT NULL) refused
	WHERE refused.since IS NOT NULL`
}

// StalledInTrees is the argument of [StalledKeys] for the trees $1. It uses jobs_stalled.
const StalledInTrees = `SELECT s.* FROM unnest($1::bigint[]) AS u(root) CROSS JOIN LATERAL (
	SELECT * FROM {s}.jobs WHERE root_id = u.root AND ` + Stalled + ` ORDER BY root_id, stalled_at) s`

// DescribeStalledKey states the fact for the status, an explanation and the plan of a retry.
func DescribeStalledKey(k tree.StalledKey) string {
	holder := fmt.Sprintf("stalled tree %d", k.Tree)
	if k.Job != k.Tree {
		holder = fmt.Sprintf("job %d of %s", k.Job, holder)
	}
	return fmt.Sprintf("%s has refused inserts of its dedup key %s since %s", holder, human.OneLine(k.Key, 60), human.Time(&k.Since))
}

// StalledKeyAdvice says what a retry leaves to do.
const StalledKeyAdvice = "a retry finishes the tree with the data that it has, so repeat those inserts once it has completed"
