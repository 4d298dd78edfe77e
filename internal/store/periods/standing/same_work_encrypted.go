package standing

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/periods/period"
)

// With encryption, whoever records a run may be unable to compare its params with the schedule's: a program that inserts a pipeline
// file without the keys, or the migration of the runs of 0.4.0. The run then has no period until a scheduler compares them.

// uncomparedRunsSQL lists such runs that have completed, if the schedule $1 has a missing period. A run with needs has not met those
// of its period. It uses periods_attention, period_runs_period and history_id, without locks.
const uncomparedRunsSQL = `SELECT r.root_id, r.tick, r.cause, h.kind, h.args::text FROM {s}.period_runs r
	CROSS JOIN LATERAL (SELECT kind, args FROM {s}.history WHERE id = r.root_id LIMIT 1) h
	WHERE r.schedule = $1::text AND r.starts_at IS NULL AND (r.named_value IS NULL OR r.cause = 'insert') AND r.state = 'completed'
		AND r.maybe_same IS NULL AND NOT r.has_needs AND (SELECT true FROM {s}.periods WHERE schedule = $1::text AND missing LIMIT 1)
	ORDER BY r.root_id + 0 DESC LIMIT 1000`

type uncomparedRun struct {
	period.Run
	rootKind string
	args     []byte
}

// MatchEncryptedRuns lets such runs make up missing periods, which it returns. The schedule must be locked.
func (s Schedule) MatchEncryptedRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (madeUp []period.Key, err error) {
	var runs []uncomparedRun
	var row uncomparedRun
	read := pgdb.ScanEach([]any{&row.Root, &row.Tick, &row.Cause, &row.rootKind, &row.args}, func() { runs = append(runs, row) })
	if err := pgdb.QueryTx(ctx, tx, db.SQL(uncomparedRunsSQL), []any{s.Name}, read); err != nil || len(runs) == 0 {
		return nil, err
	}
	missing, err := period.List(ctx, db, tx, period.Query{Schedule: s.Name, Kind: period.KindOf(s.Params), Missing: true})
	if err != nil {
		return nil, err
	}
	s, _ = s.decrypted(db.Cipher())
	calendar := period.NewCalendar(s.Cron, s.Params)
	for _, r := range runs {
		s.Now = r.Tick
		given := s.paramsIn(db.Cipher(), r.rootKind, r.args)
		request := s.Request(r.Cause, given)
		if given[calendar.Param()] == "" || calendar.At(r.Tick).Start.Before(request.Period.Start) { // it came too early to stand for a tick
			continue
		}
		open := slices.DeleteFunc(slices.Clone(missing), func(m period.Record) bool {
			return !m.Start.Equal(request.Period.Start) || !r.cameAfter(m) || slices.Contains(madeUp, m.Key)
		})
		run := s.Classify(request, open)
		if len(open) == 0 || run.Kind == "" {
			continue
		}
		run.Root = r.Root
		if err := period.Start(ctx, db, tx, run); err != nil {
			return nil, err
		}
		madeUp = append(madeUp, run.Key)
	}
	return madeUp, nil
}

// cameAfter reports whether a missing period has had no tick or tree since the run.
func (r uncomparedRun) cameAfter(m period.Record) bool {
	wasDue := m.Position == 0 || m.Tick.Before(r.Tick)
	return wasDue && m.Root < r.Root && !m.State.Live()
}
