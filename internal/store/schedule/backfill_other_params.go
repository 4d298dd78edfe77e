package schedule

import (
	"context"
	"fmt"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// otherParamsSQL lists the newest runs of the schedule $1 that have no period, and may name one of the values $2. Releases up to 0.4.0
// do not record that value, so it adds the args of their roots. It uses period_runs_period, the primary keys and history_id, without locks.
const otherParamsSQL = `SELECT root_id, coalesce(named_value, ''), coalesce(CASE WHEN named_value IS NULL THEN (
		SELECT args::text FROM {s}.jobs WHERE id = r.root_id UNION ALL SELECT args::text FROM {s}.dead_jobs WHERE id = r.root_id
		UNION ALL SELECT args::text FROM {s}.history WHERE id = r.root_id LIMIT 1) END, '')
	FROM (SELECT root_id, named_value FROM {s}.period_runs
		WHERE schedule = $1::text AND starts_at IS NULL AND (named_value IS NULL OR named_value = ANY ($2::text[]))
		ORDER BY root_id + 0 DESC LIMIT 1000) r`

// warnOfOtherParams names the runs that were given one of the backfill's periods, but do not count for it, because their other params
// differed from the tick's. Only the operator can tell whether they did its work.
func (s *locked) warnOfOtherParams(ctx context.Context, running []candidate) ([]string, error) {
	param := s.timeline().Param()
	if param == "" {
		return nil, nil
	}
	values := pgdb.Column(running, func(c candidate) string { return c.Value })
	isPlanned := pgdb.SetOf(values)
	var root tree.ID
	var value, args string
	var found []string
	err := pgdb.QueryTx(ctx, s.tx, s.db.SQL(otherParamsSQL), []any{s.Name, values}, pgdb.ScanEach([]any{&root, &value, &args}, func() {
		var fields map[string]any
		if args != "" && s.db.Cipher().Decode(payload.Args(s.Kind), []byte(args), &fields) == nil {
			value, _ = fields[param].(string)
		}
		if isPlanned[value] {
			found = append(found, fmt.Sprintf("%s in tree %d", value, root))
		}
	}))
	if err != nil || len(found) == 0 {
		return nil, err
	}
	return []string{fmt.Sprintf("this may repeat the work of %s with other params (%s); skip the steps that must not run twice, or leave such a period out",
		human.Plural(len(found), "run"), human.OneLine(strings.Join(found, ", "), 300))}, nil
}
