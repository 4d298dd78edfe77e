package backlog

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// failureSuffix follows a pipeline's name in the kind of its failure job.
const failureSuffix = ":on_failure"

// PipelineOf returns the pipeline whose runs or failure jobs have a kind as their root, or "".
func PipelineOf(rootKind string) string {
	if name, ok := strings.CutPrefix(rootKind, params.RootKindPrefix); ok {
		return name
	}
	if name, ok := strings.CutSuffix(rootKind, failureSuffix); ok {
		return name
	}
	return ""
}

// TreeIsActive reports whether a job below a root is running, or will run on a live worker without an operator. It uses jobs_tree.
func TreeIsActive(ctx context.Context, db *pgdb.DB, root tree.ID) (bool, error) {
	found, err := pgdb.QueryOne(ctx, db, pgdb.AdHoc(), pgx.RowTo[bool],
		`SELECT EXISTS (SELECT FROM {s}.jobs j WHERE j.root_id = $8::bigint AND j.parent_id IS NOT NULL AND `+active+`)`,
		Scope{Kinds: []string{}}.activeArgs(time.Minute, int64(root))...)
	if err != nil {
		return false, fmt.Errorf("check for active jobs of tree %d: %w", root, err)
	}
	return found, nil
}

// UnknownKind counts the live jobs of a kind that a worker does not run.
type UnknownKind struct {
	Kind      string
	Jobs      int64
	FirstTree tree.ID
}

// UnknownKinds lists up to 100 kinds of live jobs that begin with one of the prefixes and are not known, outside local runs.
func UnknownKinds(ctx context.Context, db *pgdb.DB, prefixes, known []string) ([]UnknownKind, error) {
	kinds, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowToStructByPos[UnknownKind],
		`SELECT kind, count(*), min(root_id) FROM {s}.jobs WHERE kind ^@ ANY ($1::text[]) AND `+shared+`
		AND kind NOT IN (SELECT unnest($2::text[])) GROUP BY kind ORDER BY kind LIMIT 100`, prefixes, known)
	if err != nil {
		return nil, fmt.Errorf("find the jobs of removed steps: %w", err)
	}
	return kinds, nil
}

// LimitsSetBy lists the keys with a prefix whose limit an actor was the last to change, apart from the known ones. It scans limits,
// uses audit_tree, and takes no locks.
func LimitsSetBy(ctx context.Context, db *pgdb.DB, actor, prefix string, known []string) ([]string, error) {
	keys, err := pgdb.QueryAll(ctx, db, pgdb.AdHoc(), pgx.RowTo[string],
		`SELECT key FROM (SELECT DISTINCT ON (l.key) l.key, a.actor FROM {s}.limits l JOIN {s}.audit a
			ON a.root_id IS NULL AND a.action = 'limit_set' AND a.detail ->> 'key' = l.key
			WHERE l.key ^@ $2::text AND l.key NOT IN (SELECT unnest($3::text[])) ORDER BY l.key, a.id DESC) latest
		WHERE actor = $1::text`, actor, prefix, known)
	if err != nil {
		return nil, fmt.Errorf("find the limits that %s has set: %w", actor, err)
	}
	return keys, nil
}
