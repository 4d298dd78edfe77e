package telemetry

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/coppicehq/coppice/internal/store/inspect/summary"
	"github.com/coppicehq/coppice/internal/store/upkeep/retention"
	"github.com/coppicehq/coppice/store/storetype"
)

// databaseGauges are the metrics that are read from the database.
type databaseGauges struct {
	t *Telemetry

	up, readTime, capped, health                      *observed
	jobs, oldest, suspects, paused, serving, circuits *observed
	recentAttempts                                    *observed
	dead, recentDeaths, stalled, stalledFor, orphans  *observed
	problems, drain, resumed                          *observed
	bulks, bulkRemaining                              *observed
	workers, reaperLag, reaperFailures                *observed
	overdue, overdueFor, held                         *observed
	scheduleLag, scheduleFailing, ticks, missing      *observed
	rows, size, vacuumAge, xidAge                     *observed
	snapshotAge, snapshotLag                          *observed
}

func observeDatabase(t *Telemetry) {
	m := t.meter
	g := &databaseGauges{
		t: t,

		up: m.gauge("coppice.database.up", "",
			"1 if a part of the gauges could be read. Otherwise its gauges are absent.", math.Min, "part", "node"),
		readTime: m.gauge("coppice.database.read.duration", "s", "How long this collection waited for a part.", math.Max, "part"),
		capped:   m.gauge("coppice.count.capped", "", "1 if a count stopped at its limit, and may be too low.", math.Max, "count"),
		health:   m.gauge("coppice.health.status", "", "0 if healthy, 1 if degraded, 2 if unhealthy.", math.Max),

		jobs:   m.gauge("coppice.queue.jobs", "{job}", "Live jobs that are not held. Of waiting jobs, only roots.", sum, "queue", "state"),
		oldest: m.gauge("coppice.queue.oldest_job.age", "s", "The longest that a job has been in its state.", math.Max, "queue", "state"),
		suspects: m.gauge("coppice.queue.jobs.repeatedly_lost", "{job}",
			"Live jobs whose workers have died three times or more.", sum, "queue"),
		paused:   m.gauge("coppice.queue.paused", "", "1 if the queue is paused.", math.Min, "queue"),
		serving:  m.gauge("coppice.queue.workers", "{worker}", "Live workers that serve the queue.", math.Max, "queue"),
		circuits: m.gauge("coppice.circuits", "{circuit}", "Circuits that are not closed on some worker.", sum, "queue", "state"),
		recentAttempts: m.gauge("coppice.queue.recent_attempts", "{attempt}",
			"Attempts that all workers completed or failed in the last five to six minutes.", sum, "queue", "outcome"),

		dead:         m.gauge("coppice.dead_letters", "{job}", "Jobs in the dead-letter queue.", sum, "queue", "kind", "reason"),
		recentDeaths: m.gauge("coppice.dead_letters.recent", "{job}", "Dead letters that died in the last five minutes.", sum, "queue"),
		stalled:      m.gauge("coppice.stalled_trees", "{tree}", "Trees that a dead letter blocks.", sum, "queue"),
		stalledFor:   m.gauge("coppice.stalled_trees.oldest.age", "s", "The longest that a tree has been stalled.", math.Max, "queue"),
		orphans:      m.gauge("coppice.orphans", "{job}", "Dead letters whose parents are gone.", sum),

		problems: m.gauge("coppice.problems", "{problem}", "Problems in the status that need attention.", sum, "queue", "type"),
		drain:    m.gauge("coppice.backlog.drain", "s", "The estimated time to drain a backlog. 0 if there is none, or unknown.", math.Max, "queue"),
		resumed:  m.gauge("coppice.purge.resumes_finalizers", "", "1 if a purge resumes a finalizer within three days.", math.Max, "queue"),

		bulks: m.gauge("coppice.bulks", "{operation}",
			"Bulk operations that are unfinished, or stopped themselves in the last hour.", sum, "action", "state"),
		bulkRemaining: m.gauge("coppice.bulks.remaining", "{entry}", "Entries that they have not processed.", sum, "action", "state"),

		workers:        m.gauge("coppice.workers", "{worker}", "Registered workers, by the state of their leases.", sum, "state"),
		reaperLag:      m.gauge("coppice.reaper.lag", "s", "Time since a pass last succeeded. Absent if it never ran.", math.Max, "pass"),
		reaperFailures: m.gauge("coppice.reaper.consecutive_failures", "{pass}", "Passes that have failed since then.", sum, "pass"),

		overdue:    m.gauge("coppice.retention.overdue", "{row}", "Expired rows that a reaper has yet to delete.", sum, "data"),
		overdueFor: m.gauge("coppice.retention.overdue.age", "s", "How long the oldest of them has been due.", math.Max, "data"),
		held:       m.gauge("coppice.retention.held", "{row}", "Expired rows that are held back, as by a dead letter.", sum, "data"),

		scheduleLag:     m.gauge("coppice.schedule.lag", "s", "How long a schedule's oldest pending tick has been due.", math.Max, "schedule"),
		scheduleFailing: m.gauge("coppice.schedule.failing", "", "1 if a schedule's latest tick could not be handled.", math.Max, "schedule"),
		ticks: m.counter("coppice.schedule.ticks", "{tick}",
			"Runs started and ticks not run, by all schedulers.", "schedule", "outcome"),
		missing: m.gauge("coppice.schedule.missing_periods", "{period}",
			"Periods that were skipped, failed, were cancelled or are overdue, until they complete or are given up.", sum, "schedule"),

		rows:      m.gauge("coppice.table.rows", "{row}", "The server's estimate of live and dead rows.", sum, "table", "state"),
		size:      m.gauge("coppice.table.size", "By", "Size of a table with its indexes.", sum, "table"),
		vacuumAge: m.gauge("coppice.table.vacuum.age", "s", "Time since the latest vacuum. Absent if there was none.", math.Max, "table"),
		xidAge:    m.gauge("coppice.table.xid_age", "{transaction}", "Transactions since a table was last frozen.", math.Max, "table"),

		snapshotAge: m.gauge("coppice.oldest_snapshot.age", "s", "Age of the oldest transaction that holds back vacuum.", math.Max),
		snapshotLag: m.gauge("coppice.oldest_snapshot.xid_age", "{transaction}", "Transactions since the oldest snapshot.", math.Max),
	}
	m.register(g.collect)
}

// read gets a part and reports whether that succeeded. The gauges of a part that failed are left out, since neither zeros
// nor old values would be true.
func read[T any](ctx context.Context, g *databaseGauges, ps points, node string, s *source[T]) (T, error) {
	began := time.Now()
	value, err := s.get(ctx)
	ps.add(g.up, flag(err == nil), s.name, node)
	ps.add(g.readTime, time.Since(began).Seconds(), s.name)
	return value, err
}

// collect combines the gauges of the nodes that can be read.
func (g *databaseGauges) collect(ctx context.Context, ps points) {
	ctx, cancel := context.WithTimeout(ctx, g.t.config.Timeout)
	defer cancel()
	for _, node := range eachNode(ctx, g.t, func(from *readings) points { return g.collectNode(ctx, from) }) {
		for p, value := range node {
			switch p.metric {
			case g.workers, g.circuits, g.reaperFailures: // a process counts on each node
				ps[p] = max(ps[p], value)
			default:
				ps.add(p.metric, value, p.labels[:]...)
			}
		}
	}
}

// collectNode reads the parts one after another, on one connection at a time, beginning with those that are least likely to block.
func (g *databaseGauges) collectNode(ctx context.Context, from *readings) points {
	ps := points{}
	if s, err := read(ctx, g, ps, from.node, from.snapshot); err == nil {
		ps.add(g.snapshotAge, s.Age.Seconds())
		ps.add(g.snapshotLag, float64(s.Transactions))
	}
	upkeep, upkeepErr := read(ctx, g, ps, from.node, from.upkeep)
	if upkeepErr == nil {
		g.addUpkeep(ps, upkeep)
		g.t.events.expect(upkeep.Served)
	}
	if bulks, err := read(ctx, g, ps, from.node, from.bulks); err == nil {
		for _, b := range bulks {
			ps.add(g.bulks, float64(b.N), b.Kind, b.State)
			ps.add(g.bulkRemaining, float64(b.Remaining), b.Kind, b.State)
		}
	}
	schedules, schedulesErr := read(ctx, g, ps, from.node, from.schedules)
	if schedulesErr == nil {
		g.addSchedules(ps, schedules)
	}
	queues, queuesErr := read(ctx, g, ps, from.node, from.queues)
	labels := g.labelerFor(from, queues)
	if queuesErr == nil {
		g.addQueues(ps, labels, queues)
	}
	health := g.t.assess(evidence{from.node, queues, schedules, upkeep, cmp.Or(queuesErr, schedulesErr, upkeepErr)})
	ps.add(g.health, float64(health.Status.rank()))
	if dead, err := read(ctx, g, ps, from.node, from.dead); err == nil {
		g.addDead(ps, labels, dead)
	}
	if orphans, err := read(ctx, g, ps, from.node, from.orphans); err == nil {
		ps.add(g.orphans, float64(orphans.N))
		ps.add(g.capped, flag(orphans.AtLeast), "orphans")
	}
	if tables, err := read(ctx, g, ps, from.node, from.tables); err == nil {
		g.addTables(ps, tables)
	}
	if problems, err := read(ctx, g, ps, from.node, from.problems); err == nil {
		g.addProblems(ps, labels, problems)
	}
	if backlogs, err := read(ctx, g, ps, from.node, from.retention); err == nil {
		g.addRetention(ps, backlogs)
	}
	return ps
}

func (g *databaseGauges) addRetention(ps points, backlogs map[string]*retention.Backlog) {
	for data, b := range backlogs {
		ps.add(g.overdue, float64(b.Overdue), data)
		ps.add(g.overdueFor, b.OverdueFor.Seconds(), data)
		ps.add(g.capped, flag(b.AtLeast), "retention")
		ps.add(g.held, 0, data)
		for _, h := range b.Held {
			ps.add(g.held, float64(h.Rows), data)
		}
	}
}

func (g *databaseGauges) addProblems(ps points, labels *labeler, problems []summary.Problem) {
	for _, p := range problems {
		queue := labels.queue(p.Queue)
		ps.add(g.problems, flag(p.NeedsAttention), queue, p.Type)
		ps.add(g.drain, p.Drain.Seconds(), queue)
		ps.add(g.resumed, flag(p.Type == summary.Purge && len(p.Finalizers) > 0), queue)
	}
	for _, queue := range labels.queues {
		ps.add(g.drain, 0, queue)
		ps.add(g.resumed, 0, queue)
		for _, problem := range summary.ProblemTypes() {
			ps.add(g.problems, 0, queue, problem)
		}
	}
}

// labelerFor names the queues of one collection. A queue keeps its label for as long as it exists, and free labels go to
// those with the most lag.
func (g *databaseGauges) labelerFor(from *readings, queues map[string]*summary.Queue) *labeler {
	from.mu.Lock()
	defer from.mu.Unlock()
	labels := newLabeler(g.t.config)
	for _, name := range slices.SortedFunc(maps.Keys(queues), func(a, b string) int {
		namedFirst := cmp.Compare(flag(from.named[a] == ""), flag(from.named[b] == ""))
		return cmp.Or(namedFirst, cmp.Compare(lagOf(queues[b]), lagOf(queues[a])), cmp.Compare(a, b))
	}) {
		labels.queue(name)
	}
	if queues != nil {
		from.named = maps.Clone(labels.queues)
	}
	return labels
}

func (g *databaseGauges) addQueues(ps points, labels *labeler, queues map[string]*summary.Queue) {
	ps.add(g.capped, 0, "jobs")
	for name, q := range queues {
		queue := labels.queue(name)
		for _, state := range []string{summary.Ready, summary.Scheduled, summary.Running, summary.Parked, summary.Waiting} {
			d := q.States[state]
			ps.add(g.jobs, float64(d.Jobs), queue, state)
			ps.add(g.capped, flag(d.Capped), "jobs")
			if q.Paused && queue == Overflow && state == summary.Ready { // alerts could not tell that this age is intended
				d.Oldest = 0
			}
			if state != summary.Scheduled {
				ps.add(g.oldest, d.Oldest.Seconds(), queue, state)
			}
		}
		ps.add(g.suspects, float64(q.Suspects), queue)
		ps.add(g.paused, flag(q.Paused), queue)
		ps.add(g.serving, float64(q.Workers), queue)
		ps.add(g.recentAttempts, float64(q.Completed), queue, "completed")
		ps.add(g.recentAttempts, float64(q.Failed), queue, "failed")
		for _, state := range []storetype.CircuitState{storetype.CircuitOpen, storetype.CircuitHalfOpen} {
			ps.add(g.circuits, float64(q.Circuits[state]), queue, string(state))
		}
	}
}

func (g *databaseGauges) addDead(ps points, labels *labeler, dead summary.Dead) {
	for _, queue := range labels.queues {
		for _, gauge := range []*observed{g.recentDeaths, g.stalled, g.stalledFor} {
			ps.add(gauge, 0, queue)
		}
	}
	for _, count := range []string{"dead_letters", "recent_dead_letters", "stalled_trees"} {
		ps.add(g.capped, 0, count)
	}
	for _, group := range dead.Groups {
		l := labels.kind(group.Queue, group.Kind)
		ps.add(g.dead, float64(group.N), l.queue, l.kind, group.Reason)
		ps.add(g.capped, flag(group.Capped), "dead_letters")
	}
	for _, c := range dead.Recent {
		ps.add(g.recentDeaths, float64(c.N), labels.queue(c.Queue))
		ps.add(g.capped, flag(c.Capped), "recent_dead_letters")
	}
	for _, c := range dead.Stalled {
		ps.add(g.stalled, float64(c.N), labels.queue(c.Queue))
		ps.add(g.stalledFor, c.Oldest.Seconds(), labels.queue(c.Queue))
		ps.add(g.capped, flag(c.Capped), "stalled_trees")
	}
}

func (g *databaseGauges) addUpkeep(ps points, u summary.Upkeep) {
	ps.add(g.workers, float64(u.Live), "live")
	ps.add(g.workers, float64(u.Stopping), "stopping")
	ps.add(g.workers, float64(u.Expired), "expired")
	for _, p := range u.Passes {
		ps.add(g.reaperLag, p.Lag.Seconds(), p.Name)
		ps.add(g.reaperFailures, float64(p.Failures), p.Name)
	}
}

// addSchedules gives labels in the order of the names, so that all processes agree.
func (g *databaseGauges) addSchedules(ps points, schedules []summary.Schedule) {
	ps.add(g.capped, flag(len(schedules) >= summary.MaxRows), "schedules")
	labels := map[string]string{}
	for _, s := range schedules {
		name := admit(labels, g.t.config.MaxSchedules, s.Name, s.Name)
		ps.add(g.scheduleLag, s.Lag.Seconds(), name)
		ps.add(g.scheduleFailing, flag(s.Failing), name)
		ps.add(g.missing, float64(s.MissingPeriods), name)
		ps.add(g.ticks, float64(s.Started), name, "started")
		ps.add(g.ticks, float64(s.Skipped), name, "skipped")
		ps.add(g.ticks, float64(s.Missed), name, "missed")
	}
}

func (g *databaseGauges) addTables(ps points, tables []summary.Table) {
	for _, table := range tables {
		ps.add(g.rows, float64(table.LiveRows), table.Name, "live")
		ps.add(g.rows, float64(table.DeadRows), table.Name, "dead")
		ps.add(g.size, float64(table.Bytes), table.Name)
		ps.add(g.xidAge, float64(table.XIDAge), table.Name)
		if table.Vacuumed != nil {
			ps.add(g.vacuumAge, table.Vacuumed.Seconds(), table.Name)
		}
	}
}
