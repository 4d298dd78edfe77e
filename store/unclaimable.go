package store

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/tree"
)

const (
	// unclaimableLook is how many jobs of each kind of line are tried: as many as a claim may reach.
	unclaimableLook = 2_000
	// unclaimableMost bounds those that are found. Where there are more it is no matter of single jobs.
	unclaimableMost = 100
)

// inLineSQL lists what a claim may touch, by the indexes that claims go by: plain jobs that are ready, those with keys, and what has come due. No locks.
const inLineSQL = `(SELECT j.id FROM {s}.jobs j WHERE j.state = 'ready' AND ` + mayStart + ` ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer)
UNION ALL (SELECT j.id FROM {s}.jobs j WHERE ` + keyedReady + ` ORDER BY j.priority, j.run_at, j.id LIMIT $4::integer)
UNION ALL (SELECT d.id FROM {s}.jobs d WHERE d.queue = $1::text AND d.state = 'scheduled' AND NOT d.held AND d.run_at <= now() ORDER BY d.run_at, d.id LIMIT $4::integer)`

// tryClaimSQL does to some jobs what a claim does, to be undone: it takes them, or parks those behind others of their group. By jobs_pkey and jobs_group; it
// skips what others have locked.
var tryClaimSQL = `WITH line AS MATERIALIZED (
	SELECT j.id, ` + itsTurn + ` AS its FROM {s}.jobs j WHERE j.id = ANY ($1::bigint[]) AND j.state IN ('ready', 'scheduled') FOR UPDATE OF j SKIP LOCKED
), parked AS (
	UPDATE {s}.jobs j SET parked = j.state = 'ready' FROM line l WHERE j.id = ANY (ARRAY[l.id]) AND NOT l.its
)
UPDATE {s}.jobs j SET worker_id = $2::bigint, ` + claimed("false") + `
FROM line l
WHERE j.id = ANY (ARRAY[l.id]) AND l.its
RETURNING ` + claimedColumns

// Unclaimable looks for the jobs for which the server refuses a claim ([IsRefused]), as where a trigger objects or a row is damaged, or cuts it off: one of them
// keeps all of its queue from being claimed, until [ClaimRequest.Except] names it. It tries them, by halves, and takes everything back.
func (s *Store) Unclaimable(ctx context.Context, r ClaimRequest) ([]tree.ID, error) {
	line, err := readRowsBy(ctx, s, pgx.RowTo[tree.ID], inLineSQL, r.Queue, r.WorkKinds, r.FinalizeKinds, int32(unclaimableLook))
	if err != nil {
		return nil, fmt.Errorf("look for jobs that cannot be claimed: %w", err)
	}
	line = slices.DeleteFunc(line, func(id tree.ID) bool { return slices.Contains(r.Except, id) })
	var found []tree.ID
	err = inParts(&s.most.trial, line, func(ids []tree.ID) error {
		err := s.atomically(ctx, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, s.sql(tryClaimSQL), ids, int64(r.WorkerID)); err != nil {
				return err
			}
			return errUndo
		})
		if errors.Is(err, errUndo) {
			return nil
		}
		return err
	}, func(id tree.ID, _ error) error {
		if found = append(found, id); len(found) == unclaimableMost {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return nil, fmt.Errorf("look for jobs that cannot be claimed: %w", err)
	}
	return found, nil
}

var (
	// errUndo ends a transaction that was only to try something.
	errUndo   = errors.New("undo")
	errEnough = errors.New("enough")
)

var notHeld = regexp.MustCompile(`NOT (\w)\.held`)

// but has a statement of a claim pass by the jobs that planOfClaim names. Where there are none its text, and so its plan, is what it always was.
func but(text string, except []tree.ID) string {
	if len(except) == 0 {
		return text
	}
	return notHeld.ReplaceAllString(text, `NOT $1.held AND $1.id <> ALL (current_setting('coppice.except')::bigint[])`)
}

// planOfClaim begins the transaction of a claim that is to pass by some jobs.
func planOfClaim(except []tree.ID) step {
	if len(except) == 0 {
		return step{sql: claimPlan}
	}
	ids := make([]string, len(except))
	for i, id := range except {
		ids[i] = strconv.FormatInt(int64(id), 10)
	}
	return step{sql: claimPlan + `, set_config('coppice.except', $1::text, true)`, args: []any{"{" + strings.Join(ids, ",") + "}"}}
}
