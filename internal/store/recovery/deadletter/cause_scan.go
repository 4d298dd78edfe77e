package deadletter

import (
	"context"
	"slices"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/tree"
)

// CauseScan is a list of causes whose snapshot is still open, so that package causes can examine their dead letters.
type CauseScan struct {
	DeadCauseList
	DB *pgdb.DB
	Tx pgx.Tx

	f      *DeadFilter
	c      *catalog
	groups []sampledGroup
}

// Examined is a dead letter in a sample.
type Examined struct {
	Fingerprint, Queue, Kind string
	Reason                   tree.Reason
	ID                       tree.ID
	FailedAt                 time.Time
	Attempt                  int
	Error                    string // redacted, and in the connection's encoding
	Version                  string // of the application
}

// Sample reads a random fraction of the matches of each cause, by its id without a status code. It takes no locks.
func (s *CauseScan) Sample(ctx context.Context, rates map[string]float64) ([]Examined, error) {
	var sample groupSample
	weight := randomWeight(s.groups)
	for i := range s.groups {
		g := &s.groups[i]
		if class := s.c.classOf(g); class != nil {
			rate := rates[class.id]
			if g.Random && class.patterns != nil {
				rate *= weight
			}
			sample.Add(g.Fingerprint, g.Queue, g.Kind, string(g.Reason), g.Count, rate)
		}
	}
	columns := groupOfD + ", d.id, d.failed_at, d.attempt, coalesce(" + jobsql.RedactText("d.error", "d.queue") + ", '')," +
		" coalesce(d.app_version, '')"
	if s.f.selectsWholeGroups() {
		return queryPlanned[Examined](ctx, s, true, sample.Select(columns))
	}
	return queryPlanned[Examined](ctx, s, s.f.narrow(), s.f.withQueueAndTimes(s.f.selectFrom(columns)).Where(sample.Condition()))
}

// Widen returns a scan of whole queues, to take samples from. It reads nothing, so its counts are rough.
func (s *CauseScan) Widen(queues []string) *CauseScan {
	wide := &CauseScan{DB: s.DB, Tx: s.Tx, f: &DeadFilter{}, c: s.c}
	weight, total := randomWeight(s.c.groups), 0.0
	for _, g := range s.c.groups {
		if slices.Contains(queues, g.Queue) {
			wide.groups, total = append(wide.groups, g), total+float64(g.Count)
			if g.Random {
				total += float64(g.Count) * (weight - 1)
			}
			wide.groups[0].Total = int64(total)
		}
	}
	wide.Causes, _ = s.c.count(wide.groups, nil)
	return wide
}

// CauseOf returns the id of the cause that a dead letter has or would have, and whether that depends on the text of its error.
func (s *CauseScan) CauseOf(e Examined) (id string, byText bool) {
	class := s.c.classOf(&sampledGroup{Queue: e.Queue, Kind: e.Kind, Reason: e.Reason, Fingerprint: e.Fingerprint, Error: e.Error})
	if class == nil {
		class = s.c.byID[cause.Group([]string{e.Error})[0].ID]
	}
	switch {
	case class == nil:
		return "", false
	case class.hasStatus:
		return cause.JoinID(class.id, cause.Status(e.Error)), true
	}
	return class.id, class.scope == scopeText
}

// queryPlanned runs a query with the planner restricted or not, for the rest of the scan.
func queryPlanned[T any](ctx context.Context, s *CauseScan, fixed bool, q sq.SelectBuilder) ([]T, error) {
	o := pgdb.TxOptions{Plan: pgdb.FreePlan}
	if fixed {
		o.Plan = pgdb.FixedPlan
	}
	if _, err := s.Tx.Exec(ctx, o.Settings()); err != nil {
		return nil, err
	}
	return queryRows[T](ctx, s.DB, s.Tx, q.PlaceholderFormat(sq.Dollar))
}
