package period

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// With encryption, whoever records a run may be unable to compare its params with the schedule's: a program that inserts a pipeline
// file without the keys, or the SQL that follows releases up to 0.4.0. The run then has no period until a scheduler compares them.

func (s Schedule) hasUnreadableDefault(cipher payload.Cipher) bool {
	return slices.ContainsFunc(s.Params, func(p params.Param) bool {
		if p.Default == nil {
			return false
		}
		_, err := cipher.Decrypt(DefaultField(p.Name), []byte(*p.Default))
		return err != nil
	})
}

// uncomparedRunsSQL lists such runs that have completed, if the schedule $1 has a missing period. A run with needs has not met those
// of its period. It uses periods_attention, period_runs_period and history_id, without locks.
const uncomparedRunsSQL = `SELECT r.root_id, r.tick, r.cause, h.kind, h.args::text FROM {s}.period_runs r
	CROSS JOIN LATERAL (SELECT kind, args FROM {s}.history WHERE id = r.root_id LIMIT 1) h
	WHERE r.schedule = $1::text AND r.starts_at IS NULL AND (r.named_value IS NULL OR r.cause = 'insert') AND r.state = 'completed'
		AND NOT r.has_needs AND (SELECT true FROM {s}.periods WHERE schedule = $1::text AND missing LIMIT 1)
	ORDER BY r.root_id + 0 DESC LIMIT 1000`

type uncomparedRun struct {
	Run
	rootKind string
	args     []byte
}

// MatchEncryptedRuns lets such runs make up missing periods, which it returns. The schedule must be locked.
func (s Schedule) MatchEncryptedRuns(ctx context.Context, db *pgdb.DB, tx pgdb.Tx) (madeUp []Key, err error) {
	targets := func(r *uncomparedRun) []any { return []any{&r.Root, utc{&r.Tick}, &r.Cause, &r.rootKind, &r.args} }
	runs, err := collect(ctx, db, tx, targets, uncomparedRunsSQL, s.Name)
	if err != nil || len(runs) == 0 {
		return nil, err
	}
	missing, err := List(ctx, db, tx, Query{Schedule: s.Name, Kind: KindOf(s.Params), Missing: true})
	if err != nil {
		return nil, err
	}
	for _, r := range runs {
		p := s.matchInTime(db.Cipher(), r)
		i := slices.IndexFunc(missing, func(m Record) bool {
			return m.Kind == p.Kind && m.Start.Equal(p.Start) && m.Root < r.Root && !m.State.Live() && (m.Position == 0 || m.Tick.Before(r.Tick))
		})
		if i < 0 {
			continue
		}
		p.Key = missing[i].Key
		if err := Start(ctx, db, tx, Run{Root: r.Root, Schedule: s.Name, Period: p, Cause: r.Cause}); err != nil {
			return nil, err
		}
		madeUp = append(madeUp, p.Key)
		missing = slices.Delete(missing, i, i+1)
	}
	return madeUp, nil
}

// matchInTime returns the period of a run. It has no kind if the run had other params, or came too early to stand for a tick.
func (s Schedule) matchInTime(cipher payload.Cipher, r uncomparedRun) Period {
	s.Now = r.Tick
	calendar := NewCalendar(s.Cron, s.Params)
	given := s.paramsIn(cipher, r.rootKind, r.args)
	p := s.match(cipher, given)
	if given[calendar.Param()] == "" || calendar.At(r.Tick).Start.Before(p.Start) {
		return Period{}
	}
	return p
}
