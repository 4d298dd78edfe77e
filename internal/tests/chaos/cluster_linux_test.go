package chaos_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/migrations"
	"github.com/coppicehq/coppice/tree"
)

// resumeWithin is the promise of docs/reference/failures.md: the time from a new primary's first write until all work has resumed.
const resumeWithin = 10 * time.Second

// commandEnv is the path of the coppice command. It is set once the test runs in its namespaces.
const commandEnv = "COPPICE_CHAOS_COMMAND"

func TestWorkContinuesOnAPatroniCluster(t *testing.T) { //nolint:paralleltest // it is timed, and runs alone
	if os.Getenv(clusterEnv) == "" {
		t.Skip("it takes minutes: make test-cluster")
	}
	if os.Getenv(commandEnv) == "" {
		skipWithoutPatroni(t)
		skipWithoutNamespaces(t)
		command := filepath.Join(t.TempDir(), "coppice")
		out, err := exec.CommandContext(t.Context(), "go", "build", "-buildvcs=false", "-o", command, "../../../cmd/coppice").CombinedOutput()
		require.NoError(t, err, "%s", out)
		rerunInNamespaces(t, commandEnv+"="+command)
		return
	}
	s := newSite(t)
	stopProducers := startProducers(t, s.producers)
	s.awaitWork(time.Now())

	// The primary is the URL's first host, so every new connection meets it.
	s.failOver("the primary is cut off from all hosts", func(old, _ *host) { s.cut(old, s.hosts...) }, func(*host) { s.heal() })
	s.failOver("the primary is cut off from its standbys and etcd", s.isolateFromCluster, func(*host) { s.heal() })
	s.failOver("the primary is killed", func(old, _ *host) { old.kill() }, s.startNode)
	s.failOver("switchover", func(old, next *host) {
		go s.switchOver(old, next) // Patroni answers well after the new primary takes writes
	}, func(*host) {})
	s.cutOffWorker(s.named("worker")[0])

	stopProducers()
	s.check()
}

// site is a cluster with four worker hosts and two API servers, under load.
type site struct {
	*lab
	*cluster
	t         *testing.T
	began     time.Time
	journal   *journal
	producers []*producer
	bulk      dlqtype.BulkID
	doubtful  [][2]int // the ranges of the journal that were written during a failover

	// The test's own connections, which lead only to the primary.
	pool   *pgxpool.Pool
	client *engine.Client
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, began: time.Now(), journal: newJournal(t)}
	s.lab = newLab(t, "test", "etcd", "db1", "db2", "db3", "worker1", "worker2", "worker3", "worker4", "api1", "api2")
	s.cluster = newCluster(t, s.lab)
	s.connect()
	migrator, err := migrations.ForPool(s.pool, "coppice")
	require.NoError(t, err)
	_, err = migrator.Up(t.Context())
	require.NoError(t, err)
	_, err = s.pool.Exec(t.Context(), `CREATE TABLE writes ()`)
	require.NoError(t, err)
	makeDeadLetters(t, s.client)
	s.bulk = retryDeadLetters(t, s.client, bulkPace)
	for n, h := range s.named("worker") {
		startWorkerHost(h, n, s.url(), s.journal)
	}
	for _, h := range s.named("api") {
		h.start([]string{"COPPICE_DATABASE_URL=" + s.url(), "COPPICE_ADMIN_TOKEN=" + apiToken},
			os.Getenv(commandEnv), "serve", "--listen", h.ip+":8080")
		s.producers = append(s.producers, apiProducer(h))
	}
	s.producers = append(s.producers, goProducer(t, "patient", s.url(), time.Hour), goProducer(t, "hasty", s.url(), 3*time.Second))
	s.report("the cluster has started")
	return s
}

func (s *site) report(format string, a ...any) {
	fmt.Fprintf(s.t.Output(), "cluster: %s (%3.0f s): %s\n", time.Now().Format(time.TimeOnly), time.Since(s.began).Seconds(),
		fmt.Sprintf(format, a...))
}

func (s *site) connect() {
	var err error
	s.pool = openForGood(s.t, urlOf(s.primary))
	s.client, err = engine.NewClient(s.pool, engine.ClientConfig{})
	require.NoError(s.t, err)
}

func (s *site) count(sql string, args ...any) int { return queryInt(s.t, s.pool, sql, args...) }

// failOver injects a fault that replaces the primary, and requires that work resumes before the fault is repaired.
func (s *site) failOver(name string, inject func(old, next *host), repair func(old *host)) {
	next := s.awaitStandbys()
	old, began, firstLine := s.primary, time.Now(), len(s.journal.read(s.t))
	s.report("%s", name)
	inject(old, next)
	writable := s.awaitNewPrimary()
	s.connect()
	took := s.awaitWork(writable)
	var times []string
	for _, part := range slices.Sorted(maps.Keys(took)) {
		times = append(times, fmt.Sprintf("%s %.1f", part, took[part].Seconds()))
		if took[part] > resumeWithin {
			s.t.Errorf("%s: %s resumed only after %v", name, part, took[part])
		}
	}
	s.report("%s took writes after %.1f s, and all work had resumed %.1f s later (%s)", s.primary.name, writable.Sub(began).Seconds(),
		slices.Max(slices.Collect(maps.Values(took))).Seconds(), strings.Join(times, ", "))
	s.doubtful = append(s.doubtful, [2]int{firstLine, len(s.journal.read(s.t))})
	// The old primary may have handed out ids that the new one has yet to reach.
	newest := tree.ID(s.count(`SELECT last_value + 1000 FROM coppice.job_ids`))
	s.journal.crashes = append(s.journal.crashes, crash{line: firstLine, newest: newest, times: 3})
	repair(old)
}

// isolateFromCluster leaves the primary with its clients, whose commits wait for a standby until Patroni demotes it. The
// waits of inserts are cancelled, as by an operator or a client's timeout, which makes their jobs visible on this node alone.
func (s *site) isolateFromCluster(old, _ *host) {
	s.cut(old, append(s.named("db"), s.etcd)...)
	cancel := `SELECT count(pg_cancel_backend(pid)) >= 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = 'coppice'`
	go func() {
		for holdsOn(s.t.Context(), old, cancel) {
			time.Sleep(300 * time.Millisecond) // poll another process
		}
	}()
}

func (s *site) switchOver(old, next *host) {
	body := fmt.Sprintf(`{"leader": %q, "candidate": %q}`, old.name, next.name)
	for s.t.Context().Err() == nil && !s.ask(old, http.MethodPost, "/switchover", body) && s.ask(old, http.MethodGet, "/primary", "") {
		time.Sleep(time.Second) // Patroni is not ready for a switchover
	}
}

// awaitWork waits until every part of the load has made progress, and returns how long after since each did.
func (s *site) awaitWork(since time.Time) map[string]time.Duration {
	ticks := `SELECT coalesce(sum(runs_started), 0)::bigint FROM coppice.schedules`
	dead := `SELECT count(*) FROM coppice.dead_jobs`
	newest := s.count(`SELECT coalesce(max(id), 0) FROM (SELECT id FROM coppice.jobs UNION ALL SELECT id FROM coppice.history) ids`)
	ticksBefore, deadBefore := s.count(ticks), s.count(dead)
	waiting := map[string]func() bool{
		"ticks": func() bool { return s.count(ticks) > ticksBefore },
		"bulk":  func() bool { return s.count(dead) < deadBefore },
		"trees": func() bool {
			return s.count(`SELECT count(*) FROM coppice.history WHERE id > $1 AND id = root_id AND kind = 'sum'`, newest) > 0
		},
	}
	for _, p := range s.producers {
		before := p.acknowledged.Load()
		waiting[p.name] = func() bool { return p.acknowledged.Load() > before }
	}
	for _, h := range s.named("worker") {
		waiting[h.name] = s.listens(h)
	}
	for _, h := range s.named("api") {
		var ready atomic.Bool
		go func() {
			for s.t.Context().Err() == nil && !answersOK(s.t.Context(), http.MethodGet, "http://"+h.ip+":8080/readyz", "") {
				time.Sleep(200 * time.Millisecond) // poll another process
			}
			ready.Store(true)
		}()
		waiting[h.name+" ready"] = ready.Load
	}
	took := map[string]time.Duration{}
	for ; len(waiting) > 0; <-time.After(100 * time.Millisecond) {
		require.Less(s.t, time.Since(since), clusterTimeout, "%q do not resume", slices.Sorted(maps.Keys(waiting)))
		for part, resumed := range waiting {
			if resumed() {
				took[part] = time.Since(since)
				delete(waiting, part)
			}
		}
	}
	return took
}

// listens returns a condition that holds once the worker has run a job of which only a notification can have told it. Its
// first job may have been found by a claim that was retried or followed a reconnection, so there are three in a row.
func (s *site) listens(worker *host) func() bool {
	var last tree.ID
	left := 3
	return func() bool {
		if last != 0 && s.count(`SELECT count(*) FROM coppice.history WHERE id = $1`, int64(last)) == 0 {
			return false
		}
		if left == 0 {
			return true
		}
		last, left = s.insertFor(worker, leaf{}), left-1
		return false
	}
}

func (s *site) insertFor(worker *host, args tree.Args) tree.ID {
	ctx, cancel := context.WithTimeout(s.t.Context(), clusterTimeout)
	defer cancel()
	r, err := s.client.Insert(ctx, tree.New(args, withRetries(tree.Queue(worker.name))...))
	require.NoError(s.t, err)
	return r.ID
}

// cutOffWorker cuts a worker host off while it runs a job, until that job has been rescued.
func (s *site) cutOffWorker(h *host) {
	s.report("a worker host is cut off")
	id := int64(s.insertFor(h, leaf{Micros: 4_000_000}))
	running := func() bool {
		return s.count(`SELECT count(*) FROM coppice.jobs WHERE id = $1 AND state = 'running'`, id) == 1
	}
	s.await("the job starts", func() bool {
		return running() || s.count(`SELECT count(*) FROM coppice.history WHERE id = $1`, id) == 1
	})
	s.cut(h, s.hosts...)
	began := time.Now()
	s.await("its jobs are rescued", func() bool {
		return s.count(`SELECT count(*) FROM coppice.workers WHERE name = $1`, h.name) == 0
	})
	rescued := time.Since(began)
	require.False(s.t, running())
	s.heal()
	began = time.Now()
	s.await("it works again", s.listens(h))
	s.report("its jobs were rescued after %.1f s, and it worked again %.1f s after the repair", rescued.Seconds(), time.Since(began).Seconds())
}

// check ends the load, and compares the database with what the producers and workers saw.
func (s *site) check() {
	t := s.t
	_, err := dlq.New(s.client.Store()).Cancel(t.Context(), dlq.By{Actor: "test"}, s.bulk)
	require.NoError(t, err)
	paced := deadLetters - s.count(`SELECT count(*) FROM coppice.dead_jobs`)
	retryDeadLetters(t, s.client, 0)
	end := s.count(`SELECT extract(epoch FROM now())::bigint`)
	s.await("the schedule catches up", func() bool {
		return s.count(`SELECT count(*) FROM coppice.schedules WHERE cursor_at >= to_timestamp($1)`, end) == 1
	})
	_, err = s.pool.Exec(t.Context(), `UPDATE coppice.schedules SET paused_at = now()`)
	require.NoError(t, err)
	s.await("all jobs end", func() bool {
		s.client.Wake(tree.DefaultQueue) // in place of polling, since a failover may lose a notification
		return s.count(`SELECT (SELECT count(*) FROM coppice.jobs) + (SELECT count(*) FROM coppice.dead_jobs)`) == 0
	})
	jobs := s.count(`SELECT count(*) FROM coppice.history`)
	requireDrained(t, s.pool, s.client.Store(), jobs-fanOutChildren*s.count(`SELECT count(*) FROM coppice.history WHERE kind = 'sprout'`), 0)
	require.Equal(t, jobs, s.count(`SELECT count(DISTINCT id) FROM coppice.history`), "jobs with one outcome")
	require.Equal(t, deadLetters, s.count(`SELECT count(*) FROM coppice.history WHERE meta ->> 'letter' IS NOT NULL`), "retried jobs")

	var inserts int64
	for _, p := range s.producers {
		inserts += p.requireInserted(t, s.pool)
	}
	ticks := s.count(`SELECT runs_started FROM coppice.schedules`)
	const scheduled = ` FROM (SELECT (meta ->> 'coppice.scheduled_at')::timestamptz AS tick FROM coppice.history WHERE id = root_id) roots`
	require.Equal(t, ticks, s.count(`SELECT count(tick)`+scheduled), "scheduled trees")
	require.Equal(t, ticks, s.count(`SELECT count(DISTINCT tick)`+scheduled), "ticks with a tree")
	require.Equal(t, ticks, s.count(`SELECT extract(epoch FROM max(tick) - min(tick))::bigint + 1`+scheduled), "seconds")

	_, problems := compare(s.journalEntries(), records(t, s.pool), s.journal.crashes)
	require.Empty(t, problems[:min(len(problems), 20)], "the first of %d problems", len(problems))
	s.report("checked %d acknowledged inserts, %d ticks and %d jobs, of which the paced bulk retry restored %d", inserts, ticks, jobs, paced)
}

// journalEntries returns the journal, with the starts during failovers moved to its end. They may be those of jobs that
// never reached a standby and whose ids were reused, so their order says nothing.
func (s *site) journalEntries() []entry {
	var certain, doubtful []entry
	for n, e := range s.journal.read(s.t) {
		if e.event == started && slices.ContainsFunc(s.doubtful, func(r [2]int) bool { return r[0] <= n && n < r[1] }) {
			doubtful = append(doubtful, e)
		} else {
			certain = append(certain, e)
		}
	}
	return append(certain, doubtful...)
}
