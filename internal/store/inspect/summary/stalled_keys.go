package summary

import (
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// stalledKeys is a row of stalledKeysSQL: the trees of a queue that refuse newer inserts, the longest stalled first.
type stalledKeys struct {
	Queue string
	Keys  []tree.StalledKey // the topmost of each tree
}

// stalledKeysSQL starts from the same entries of jobs_stalled as stalledSQL. Both the root and the holder must be in the queues (jobs_pkey).
var stalledKeysSQL = `SELECT r.queue, json_agg(json_build_object('tree', root_id, 'job', id, 'key', dedup_key, 'since', since) ORDER BY since, id)
FROM (SELECT DISTINCT ON (root_id) * FROM (` +
	jobsql.StalledKeys(`SELECT * FROM {s}.jobs WHERE `+isStalled+` ORDER BY root_id DESC LIMIT $2::integer`) + ` OFFSET 0) k
	WHERE (SELECT ` + inQueues + ` FROM {s}.jobs WHERE id = k.id) ORDER BY root_id, id) k
CROSS JOIN LATERAL (SELECT queue FROM {s}.jobs WHERE id = k.root_id OFFSET 0) r
WHERE ` + inQueues + ` GROUP BY r.queue ORDER BY r.queue`

func readStalledKeys(db *pgdb.DB, queues []string, limit int, into *[]stalledKeys) pgdb.Step {
	return pgdb.Step{SQL: db.SQL(stalledKeysSQL), Args: []any{queues, int32(limit)}, Rows: pgdb.ScanRows(into, pgx.RowToStructByPos[stalledKeys])}
}

func (s stalledKeys) problem() Problem {
	first := s.Keys[0]
	text := jobsql.DescribeStalledKey(first)
	others := pgdb.Column(s.Keys[1:], func(k tree.StalledKey) string { return fmt.Sprintf("tree %d (%s)", k.Tree, human.OneLine(k.Key, 60)) })
	if len(others) > 0 {
		text += "; the same goes for " + FirstNames(others)
	}
	retry := tree.Remedy{Action: tree.RemedyRetry, Tree: first.Tree}
	return Problem{
		Type: StalledKey, NeedsAttention: true, Queue: s.Queue, Job: first.Job, Tree: first.Tree, Count: Count{N: int64(len(s.Keys))},
		Text: text + "; " + jobsql.StalledKeyAdvice, Command: retry.Command(), details: Details{Remedies: []tree.Remedy{retry}},
	}
}
