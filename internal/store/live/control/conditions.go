package control

import (
	"context"
	"fmt"
	"regexp"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/settle"
)

// falseResult matches the JSON of a result that is empty or false. The SQL function conditions_hold has the same pattern.
var falseResult = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^\s*(null|false|\[\s*\]|\{\s*\}|"( |\\[nrt])*(false|f|no|off)?( |\\[nrt])*")\s*$`)
})

const (
	// unreadSQL lists results that steps wait for as their conditions, after the child $1. It uses jobs_unsealed and results_child,
	// without locks.
	unreadSQL = `SELECT DISTINCT ON (r.child_id) r.parent_id, r.child_id, r.kind, r.value
		FROM (SELECT parent_id, meta FROM {s}.jobs WHERE ` + jobsql.AwaitsDecryption + ` ORDER BY seal_by OFFSET 0) c
		CROSS JOIN LATERAL json_array_elements_text((c.meta ->> '` + reserved.If + `')::json) AS k(key)
		CROSS JOIN LATERAL (` + jobsql.ResultByKey + `) r
		WHERE r.is_true IS NULL AND r.value IS NOT NULL AND r.child_id > $1::bigint ORDER BY r.child_id LIMIT 16`

	// evaluatedSQL also has the needs of the run examined, which wait for its conditions. It uses the primary keys. The parent is locked.
	evaluatedSQL = `WITH noted AS (INSERT INTO {s}.need_checks (root_id) SELECT root_id FROM {s}.period_runs WHERE root_id = $1::bigint AND has_needs)
		UPDATE {s}.results SET is_true = $3::boolean WHERE parent_id = $1::bigint AND child_id = $2::bigint`
)

type conditionResult struct {
	Parent, Child int64
	Kind          string
	Value         []byte
}

// EvaluateConditions tells the database which of the encrypted results that steps wait for are true, and so starts or skips those
// steps. It leaves a result that it cannot decrypt to another process. Locks: one parent at a time, and then its blocked children.
func EvaluateConditions(ctx context.Context, db *pgdb.DB) error {
	for {
		// A skip may give the turn to a step with another condition.
		switch evaluated, err := evaluateUnread(ctx, db); {
		case err != nil:
			return fmt.Errorf("evaluate the encrypted conditions of steps: %w", err)
		case !evaluated:
			return nil
		}
	}
}

func evaluateUnread(ctx context.Context, db *pgdb.DB) (evaluated bool, _ error) {
	for after := int64(0); ; {
		page, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByPos[conditionResult], unreadSQL, after)
		if err != nil || len(page) == 0 {
			return evaluated, err
		}
		for _, r := range page {
			after = r.Child
			value, err := db.Cipher().Decrypt(payload.Result(r.Kind), r.Value)
			if err != nil || payload.IsEncrypted(value) {
				continue
			}
			parents := []int64{r.Parent}
			err = db.Batch(ctx, pgdb.TxOptions{LockWait: pgdb.BriefWait}, append(settle.LockSteps(db, parents, parents),
				pgdb.Step{SQL: db.SQL(evaluatedSQL), Args: []any{r.Parent, r.Child, !falseResult().MatchString(string(value))}},
				pgdb.Step{SQL: db.SQL(jobsql.UnblockSQL), Args: []any{parents}})...)
			if err != nil && !pgdb.IsLockTimeout(err) { // the next pass tries again
				return evaluated, err
			}
			evaluated = evaluated || err == nil
		}
	}
}
