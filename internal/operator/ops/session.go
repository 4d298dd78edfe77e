package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// Session is one request on a database or a cluster. Only Store is required, and By for a change.
type Session struct {
	Store *store.Store
	By    store.By
	Owner string // stored with bulk operations

	Scope []string // the only queues whose jobs may supersede the caller's dead letters, or appear in warnings; nil: all

	DryRun            bool // [Plan.Apply] changes nothing
	Prompts           bool // a person may be asked to confirm a plan, which therefore remembers its matches
	SkipPreview       bool // plans omit what Apply does not need, so that a large operation starts at once
	ExactFingerprints bool // prefixes are not completed
	Dismissed         bool // filters select among dismissed entries
	Destroys          bool // the action cannot be undone, so its filter must have no condition that would be ignored
	AcceptsPartial    bool // a retry or a reversible action on live jobs, by filter, goes on without the nodes that are down

	// The bounds of a change by filter, from an earlier dry run or from [Plan.Confirm].
	AsOf       time.Time // excludes later failures and inserts, and ages count from it; zero: no bound
	MaxMatched *int64    // more matches fail the change with dlq.ErrTooManyMatches; nil: no bound

	OnWake    func(queues []string)     // called with queues that have new work
	OnUnknown func(field, value string) // called with each fingerprint or cause of a filter that no dead letter has
	OnWarning func(text string)         // called with each of [Session.Warnings]

	Node cluster.Node // set by [Session.On]

	now            time.Time
	classes        *deadletter.Classes // set by Classify in a cluster
	down           *cluster.DownError  // nil: every node has answered
	only           []int               // the numbers of the nodes that a change by ID or tree concerns; nil: all
	skipsDownNodes bool                // the change may leave out nodes

	reviewed bool // the conditions have been checked for likely mistakes
	warnings []string
}

// Now returns the time from which ages count: AsOf, or else the database's time at the first call.
// In a cluster, that is the earliest of the nodes' times, so that as a bound it admits nothing that happens later.
func (s *Session) Now(ctx context.Context) (time.Time, error) {
	if s.now.IsZero() {
		apart := &Session{Store: s.Store} // the request may not need a node that is down
		times, err := Each(ctx, apart, func(node *Session) (time.Time, error) { return deadletter.Now(ctx, pgdb.Of(node.Store)) })
		if err != nil {
			return time.Time{}, err
		}
		s.now = slices.MinFunc(times, time.Time.Compare)
	}
	return cmp.Or(s.AsOf, s.now), nil
}

// Wake notifies the workers of queues, and the clients that wait for ended jobs. It ignores errors, because both also poll.
func (s *Session) Wake(ctx context.Context, queues []string, ended []tree.ID) {
	if len(queues) > 0 {
		if s.OnWake != nil {
			s.OnWake(queues)
		}
		_ = s.Store.Notify(ctx, queues)
	}
	if len(ended) > 0 {
		_ = s.Store.NotifyEnded(ctx, ended)
	}
}

func (s *Session) letters() *dlq.Letters { return dlq.New(s.Store) }

func (s *Session) db() *pgdb.DB { return pgdb.Of(s.Store) }

// before narrows a filter's upper bound in time to AsOf.
func (s *Session) before(bound time.Time) time.Time {
	if bound.IsZero() || !s.AsOf.IsZero() && s.AsOf.Before(bound) {
		return s.AsOf
	}
	return bound
}

// rootsOf returns the roots of the given jobs. An unknown ID is kept: if it was a root, dead letters of its tree may remain.
func (s *Session) rootsOf(ctx context.Context, ids []tree.ID) (roots []tree.ID, err error) {
	for _, id := range ids {
		node, err := cluster.ByID(ctx, s.db(), id)
		if err != nil {
			return nil, err
		}
		job, err := s.On(node).Store.Job(ctx, id)
		switch {
		case err == nil:
			id = job.RootID
		case !errors.Is(err, store.ErrNotFound):
			return nil, node.Wrap(err)
		}
		roots = append(roots, id)
	}
	return slices.Compact(slices.Sorted(slices.Values(roots))), nil
}
