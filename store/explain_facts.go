package store

import (
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// facts is the shared data needed to assign a tree's jobs to crowds, read once for all of them.
type facts struct {
	queues  map[string]queueFact
	heads   map[string]int64 // the first job of each group
	limits  map[string]limitFact
	workers map[tree.WorkerID]bool // workers with a valid lease
	serves  map[string]bool        // queues served by a live worker that is not stopping
	handles map[handlerKey]bool    // handlers that such workers have
}

// handlerKey names a handler that a worker of a queue may have.
type handlerKey struct {
	queue, kind string
	finalizes   bool
}

// queueFact records whether a queue blocks its jobs. A queue without one does not.
type queueFact struct {
	Name         string
	Paused, Full bool
}

// limitFact records whether a limit blocks its jobs. A key without one is not limited.
type limitFact struct {
	Key  string
	Full bool
	In   time.Duration // until there is a token; zero: there is one
}

// keySet is the keys of one kind that are looked up.
type keySet map[string]struct{}

// fits reports whether key is in the set or can be added.
func (s keySet) fits(key string) bool {
	_, in := s[key]
	return key == "" || in || len(s) < crowdKeys
}

func (s keySet) add(key string) {
	if key != "" {
		s[key] = struct{}{}
	}
}

func (s keySet) sorted() []string {
	out := make([]string, 0, len(s))
	for key := range s {
		out = append(out, key)
	}
	slices.Sort(out)
	return out
}

// facts reads the facts for the given jobs and returns the jobs that they cover. It omits jobs whose queue, group or
// limit would exceed crowdKeys.
func (x *explainer) facts(all []member) (f *facts, enough []member) {
	queues, groups, limits := keySet{}, keySet{}, keySet{}
	for _, m := range all {
		if m.State == tree.Ready || m.State == tree.Scheduled && m.Due <= 0 { // other jobs do not need these facts
			if !queues.fits(m.Queue) || !groups.fits(m.Group) || !limits.fits(m.Limit) {
				continue
			}
			queues.add(m.Queue)
			groups.add(m.Group)
			limits.add(m.Limit)
		}
		enough = append(enough, m)
	}
	f = &facts{}
	x.queueFacts(f, queues.sorted())
	x.heads(f, groups.sorted())
	x.limitFacts(f, limits.sorted())
	x.workerFacts(f)
	return f, enough
}

// queueFacts uses queues_pkey and, for limited queues only, counts running jobs per worker (jobs_running). It takes no
// locks.
func (x *explainer) queueFacts(f *facts, names []string) {
	x.read(`
		SELECT q.name, q.paused_at IS NOT NULL, CASE WHEN q.max_running IS NULL THEN false ELSE q.max_running <= (
			SELECT coalesce(sum((SELECT count(*) FROM {s}.jobs r WHERE r.state = 'running' AND r.worker_id = w.id AND r.queue = q.name)), 0)
			FROM {s}.workers w) END
		FROM unnest($1::text[]) AS u(name)
		CROSS JOIN LATERAL (SELECT * FROM {s}.queues q WHERE q.name = u.name) q`, []any{names}, func(rows pgx.Rows) error {
		all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[queueFact])
		f.queues = map[string]queueFact{}
		for _, q := range all {
			f.queues[q.Name] = q
		}
		return err
	})
}

// heads reads by jobs_group. No locks.
func (x *explainer) heads(f *facts, groups []string) {
	x.read(`
		SELECT j.group_key, h.id FROM unnest($1::text[]) AS j(group_key) CROSS JOIN LATERAL (SELECT f.id `+jobsql.FromGroupHead+`) h`, []any{groups}, func(rows pgx.Rows) error {
		f.heads = map[string]int64{}
		var group string
		var id int64
		_, err := pgx.ForEachRow(rows, []any{&group, &id}, func() error {
			f.heads[group] = id
			return nil
		})
		return err
	})
}

// limitFacts reads by limits_pkey and jobs_limit_running. No locks.
func (x *explainer) limitFacts(f *facts, keys []string) {
	x.read(`
		SELECT l.key,
			CASE WHEN l.max_running IS NULL THEN false ELSE l.max_running <= (
				SELECT count(*) FROM {s}.jobs r WHERE r.limit_key = l.key AND r.state = 'running') END,
			`+tokenIn+`
		FROM unnest($1::text[]) AS u(key)
		CROSS JOIN LATERAL (SELECT * FROM {s}.limits l WHERE l.key = u.key) l`, []any{keys}, func(rows pgx.Rows) error {
		all, err := pgx.CollectRows(rows, pgx.RowToStructByPos[limitFact])
		f.limits = map[string]limitFact{}
		for _, l := range all {
			f.limits[l.Key] = l
		}
		return err
	})
}

// workerFacts scans workers, which has one row per process. It takes no locks.
func (x *explainer) workerFacts(f *facts) {
	x.read(`SELECT id, stopping, queues, kinds, finalizes FROM {s}.workers WHERE expires_at > now()`, nil, func(rows pgx.Rows) error {
		f.workers, f.serves, f.handles = map[tree.WorkerID]bool{}, map[string]bool{}, map[handlerKey]bool{}
		var id tree.WorkerID
		var stopping bool
		var queues, kinds, finalizes []string
		_, err := pgx.ForEachRow(rows, []any{&id, &stopping, &queues, &kinds, &finalizes}, func() error {
			f.workers[id] = true
			for _, q := range queues {
				f.serves[q] = f.serves[q] || !stopping
				for i, kind := range slices.Concat(kinds, finalizes) {
					key := handlerKey{q, kind, i >= len(kinds)}
					f.handles[key] = f.handles[key] || !stopping
				}
			}
			return nil
		})
		return err
	})
}

// crowdOf returns an empty crowd with the job's decisive reason, in the order of [Store.Explain]. A job that is running
// normally gets [BecauseRunning].
func (f *facts) crowdOf(m *member) Crowd {
	c := Crowd{Keys: 1}
	limit, limited := f.limits[m.Limit]
	switch {
	case m.State == tree.Running && f.workers[m.Worker]:
		c.Because = BecauseRunning
	case m.State == tree.Running:
		c.Because = BecauseLost
	case m.Closing:
		c.Because = BecauseClosing
	case m.Held:
		c.Because = BecauseHeld
	case m.State == tree.Waiting && m.Stalled:
		c.Because = BecauseStalled
	case m.State == tree.Waiting && m.Unsettled:
		c.Because = BecauseChildren
	case m.State == tree.Waiting:
		c.Because = BecauseUnsealed
	case m.State == tree.Scheduled && m.Due > 0 && m.Circuit != "":
		c.Because, c.Key, c.In = BecauseCircuit, m.Circuit, m.Due
	case m.State == tree.Scheduled && m.Due > 0:
		c.Because, c.In = BecauseDue, m.Due
	case f.queues[m.Queue].Paused:
		c.Because, c.Key = BecausePaused, m.Queue
	case f.queues[m.Queue].Full && m.State == tree.Ready:
		c.Because, c.Key = BecauseQueueFull, m.Queue
	case !f.serves[m.Queue]:
		c.Because, c.Key = BecauseNoWorker, m.Queue
	case !f.handles[handlerKey{m.Queue, m.Kind, m.Finalizes}]:
		c.Because, c.Key = BecauseNoHandler, m.Kind
	case m.State == tree.Scheduled:
		c.Because = BecauseComeDue
	case m.Group != "" && f.heads[m.Group] != 0 && f.heads[m.Group] != m.ID:
		c.Because, c.Key, c.First = BecauseGroup, m.Group, tree.ID(f.heads[m.Group])
	case limited && (limit.Full || limit.In > 0):
		c.Because, c.Key, c.In = BecauseLimit, m.Limit, limit.In
	default:
		c.Because = BecauseTurn
	}
	return c
}
