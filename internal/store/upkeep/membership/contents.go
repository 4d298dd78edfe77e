package membership

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/migrations"
)

// Contents counts what is on a node.
type Contents struct {
	Jobs, DeadLetters, Dismissed, Bulks int64 // these keep the node in service
	Unarchived                          int64 // so do the records of purged dead letters that the archive has not accepted
	DedupKeys, Groups, IdempotencyKeys  int64 // these do not follow a tenant
	Schedules, Tokens                   int64
}

// contentsSQL scans each table in one snapshot, without row locks.
const contentsSQL = `SELECT count(*), (SELECT count(*) FROM {s}.dead_jobs), (SELECT count(*) FROM {s}.dismissed_jobs),
		(SELECT count(*) FROM {s}.bulks WHERE finished_at IS NULL) + (SELECT count(*) FROM {s}.job_bulks WHERE finished_at IS NULL)
			+ (SELECT count(*) FROM {s}.rerun_bulks WHERE finished_at IS NULL),
		(SELECT coalesce(sum(cardinality(job_ids)), 0) FROM {s}.archive_batches),
		count(dedup_key) + (SELECT count(*) FROM {s}.kept_keys WHERE expires_at > now())
			+ (SELECT count(*) FROM {s}.once_work w WHERE once_ms > 0 AND due_at > now()
				AND NOT EXISTS (SELECT FROM {s}.kept_keys WHERE dedup_key = w.name AND expires_at > now())),
		count(DISTINCT group_key), (SELECT count(*) FROM {s}.idempotency_keys WHERE expires_at > now()),
		(SELECT count(*) FROM {s}.schedules), (SELECT count(*) FROM {s}.api_tokens)
	FROM {s}.jobs`

func count(ctx context.Context, node *pgdb.DB, on migrations.Querier) (*Contents, error) {
	var c Contents
	err := on.QueryRow(ctx, node.SQL(contentsSQL)).Scan(&c.Jobs, &c.DeadLetters, &c.Dismissed, &c.Bulks, &c.Unarchived,
		&c.DedupKeys, &c.Groups, &c.IdempotencyKeys, &c.Schedules, &c.Tokens)
	if err != nil {
		return nil, err
	}
	return &c, nil
}

// Records counts the history and the audit log, which leave with the node. It scans both.
func (n *Node) Records(ctx context.Context) (history, audit int64, err error) {
	err = n.DB.Pool().QueryRow(ctx, n.DB.SQL(`SELECT count(*), (SELECT count(*) FROM {s}.audit) FROM {s}.history`)).Scan(&history, &audit)
	return history, audit, err
}

// Left lists what keeps the node in service. It is empty if nothing does.
func (c *Contents) Left() string {
	return list(amount{c.Jobs, "live job"}, amount{c.DeadLetters, "dead letter"}, amount{c.Dismissed, "dismissed dead letter"},
		amount{c.Bulks, "unfinished bulk operation"}, amount{c.Unarchived, "unwritten archive record"})
}

type amount struct {
	n    int64
	noun string
}

// list names the amounts that are not zero.
func list(amounts ...amount) string {
	var parts []string
	for _, a := range amounts {
		if a.n > 0 {
			parts = append(parts, human.Plural(a.n, a.noun))
		}
	}
	return strings.Join(parts, ", ")
}

// SplitWarning describes the keys that would stay behind if tenants left the nodes. It is empty if there are none.
func SplitWarning(nodes ...Node) string {
	var found []string
	for _, n := range nodes {
		c := cmp.Or(n.Contents, new(Contents))
		keys := list(amount{c.DedupKeys, "live dedup key"}, amount{c.Groups, "group"}, amount{c.IdempotencyKeys, "idempotency key"})
		if keys != "" && n.Shards > 0 {
			found = append(found, fmt.Sprintf("node %d has %s", n.Number, keys))
		}
	}
	if found == nil {
		return ""
	}
	return strings.Join(found, "; ") + ". They do not follow a tenant that moves: its new node accepts the same key again, " +
		"and runs a group beside the old one. To prevent that, stop inserting such jobs and let them finish before shards move"
}
