package fromriver_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/bench/fromriver"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

type mail struct{ To string }

func (mail) Kind() string { return "mail" }

func (mail) DefaultOptions() []tree.Option { return []tree.Option{tree.DedupByArgs()} }

type otherKind struct{}

func (otherKind) Kind() string { return "other" }

// The test follows the guide from River to Coppice and back. Each job's recipient names its state in River.
func TestSwitchAndGoBack(t *testing.T) {
	ctx := t.Context()
	s := newSystems(t)
	s.runGuideSQL(t, "setval")
	tomorrow := time.Now().Add(24 * time.Hour).Truncate(time.Second)
	s.fillRiver(t, tomorrow)
	newID := s.env.Insert(t, tree.New(mail{"in both"})) // by the new version, during a rolling deployment
	assert.Greater(t, newID, tree.ID(1e9))

	before := s.unfinishedInRiver(t)
	_, err := fromriver.MoveFromRiver[mail](ctx, s.pool, s.env.Client(), tree.Queue(""))
	require.ErrorIs(t, err, tree.ErrInvalid)
	require.Equal(t, before, s.unfinishedInRiver(t), "a failed move takes nothing")

	require.NoError(t, pgx.BeginFunc(ctx, s.pool, func(claim pgx.Tx) error {
		_, err := claim.Exec(ctx, `SELECT FROM river_job WHERE args->>'To' = 'available' FOR UPDATE`)
		assert.Equal(t, 5, s.move(t), "all waiting jobs but the one that River is claiming")
		return err
	}))
	assert.Equal(t, 1, s.move(t))
	assert.Zero(t, s.move(t))
	s.env.Jobs(t).RequireOne(t, enginetest.Like(mail{"scheduled"},
		tree.Queue("slow"), tree.Priority(2), tree.At(tomorrow), tree.Tags("vip"), tree.Meta("tenant", "7")))
	s.env.Jobs(t).RequireOne(t, enginetest.Like(mail{"retryable"}, tree.MaxAttempts(24)))
	receipt, err := s.env.Client().Insert(ctx, tree.New(mail{"unique"}))
	require.NoError(t, err)
	assert.True(t, receipt.Duplicate)

	s.runGuideSQL(t, "'running'")
	assert.Equal(t, 1, s.move(t))
	s.runGuideSQL(t, "'discarded'")
	assert.Equal(t, 3, s.move(t), "also the duplicate, whose key is still held")
	assert.ElementsMatch(t, []string{"other", "in both", "running its last attempt", "running and cancelled"}, s.unfinishedInRiver(t))
	s.env.RunFor(t, time.Minute)
	assert.ElementsMatch(t, []string{"available", "unique", "in both", "periodic", "running", "pending", "discarded"}, s.ran)

	s.env.Insert(t, tree.New(mail{"sent back"}, tree.Priority(-5), tree.Queue("back")))
	s.runGuideSQL(t, "INSERT INTO river_job")
	assert.Subset(t, s.unfinishedInRiver(t), []string{"scheduled", "retryable", "sent back"})
	assert.JSONEq(t, `{"To": "sent back"}`, s.runRiver(t, "back", 1)[0])
	assert.Len(t, s.unfinishedInRiver(t), 6)
}

// systems is a database with both River and Coppice.
type systems struct {
	env  *enginetest.Env
	pool *pgxpool.Pool
	ran  []string // by Coppice
}

func newSystems(t *testing.T) *systems {
	t.Helper()
	s := &systems{}
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[mail]) error {
		s.ran = append(s.ran, job.Args.To)
		return nil
	}))
	s.env = enginetest.New(t, handlers, enginetest.Config{}) // checks the invariants at the end
	s.pool = s.env.Pool()
	migrator, err := rivermigrate.New(riverpgxv5.New(s.pool), &rivermigrate.Config{Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	_, err = migrator.Migrate(t.Context(), rivermigrate.DirectionUp, nil)
	require.NoError(t, err)
	return s
}

// fillRiver leaves jobs of every state in River's table.
func (s *systems) fillRiver(t *testing.T, later time.Time) {
	t.Helper()
	ctx := t.Context()
	client, err := river.NewClient(riverpgxv5.New(s.pool), &river.Config{})
	require.NoError(t, err)
	unique := river.UniqueOpts{ByArgs: true}
	ids := map[string]int64{}
	for to, options := range map[string]*river.InsertOpts{
		"available":                nil,
		"scheduled":                {Queue: "slow", Priority: 3, ScheduledAt: later, Tags: []string{"vip"}, Metadata: []byte(`{"tenant": 7, "none": null}`)},
		"unique":                   {UniqueOpts: unique},
		"in both":                  {UniqueOpts: unique},
		"pending":                  {Pending: true},
		"completed":                {Queue: "worked"},
		"retryable":                {Queue: "worked"},
		"discarded":                {Queue: "worked", MaxAttempts: 1, UniqueOpts: unique},
		"running":                  nil,
		"running its last attempt": {MaxAttempts: 1},
		"running and cancelled":    nil,
	} {
		inserted, err := client.Insert(ctx, mail{to}, options)
		require.NoError(t, err)
		ids[to] = inserted.Job.ID
	}
	_, err = client.Insert(ctx, otherKind{}, nil)
	require.NoError(t, err)

	// River inserts both periodic jobs together, so the end of the second shows that the first exists.
	s.runRiver(t, "worked", 4, periodic("periodic", river.QueueDefault), periodic("completed", "worked"))

	// A killed process leaves such rows.
	_, err = s.pool.Exec(ctx, `UPDATE river_job SET state = 'running', attempt = 1, attempted_at = now() WHERE args->>'To' LIKE 'running%'`)
	require.NoError(t, err)
	_, err = client.JobCancel(ctx, ids["running and cancelled"])
	require.NoError(t, err)
}

func periodic(to, queue string) *river.PeriodicJob {
	return river.NewPeriodicJob(river.PeriodicInterval(time.Hour), func() (river.JobArgs, *river.InsertOpts) {
		return mail{to}, &river.InsertOpts{Queue: queue}
	}, &river.PeriodicJobOpts{RunOnStart: true})
}

type riverWorker struct{ river.WorkerDefaults[mail] }

func (riverWorker) NextRetry(*river.Job[mail]) time.Time { return time.Now().Add(time.Hour) }

func (riverWorker) Work(_ context.Context, job *river.Job[mail]) error {
	if job.Args.To == "retryable" || job.Args.To == "discarded" {
		return errors.New("the mail server is down")
	}
	return nil
}

// runRiver works on a queue until that many attempts have ended, and returns their args.
func (s *systems) runRiver(t *testing.T, queue string, attempts int, jobs ...*river.PeriodicJob) (args []string) {
	t.Helper()
	workers := river.NewWorkers()
	river.AddWorker(workers, riverWorker{})
	client, err := river.NewClient(riverpgxv5.New(s.pool), &river.Config{
		Logger: slog.New(slog.DiscardHandler), Workers: workers, PeriodicJobs: jobs, TestOnly: true,
		Queues: map[string]river.QueueConfig{queue: {MaxWorkers: 5}},
	})
	require.NoError(t, err)
	events, unsubscribe := client.Subscribe(river.EventKindJobCompleted, river.EventKindJobFailed)
	defer unsubscribe()
	require.NoError(t, client.Start(t.Context()))
	for range attempts {
		select {
		case event := <-events:
			args = append(args, string(event.Job.EncodedArgs))
		case <-time.After(time.Minute):
			t.Fatalf("River ran only %v", args)
		}
	}
	require.NoError(t, client.Stop(t.Context()))
	return args
}

func (s *systems) move(t *testing.T) int {
	t.Helper()
	moved, err := fromriver.MoveFromRiver[mail](t.Context(), s.pool, s.env.Client())
	require.NoError(t, err)
	return moved
}

func (s *systems) unfinishedInRiver(t *testing.T) (names []string) {
	t.Helper()
	require.NoError(t, s.pool.QueryRow(t.Context(),
		`SELECT array_agg(coalesce(args->>'To', kind) ORDER BY id) FROM river_job WHERE state <> 'completed'`).Scan(&names))
	return names
}

// runGuideSQL runs the guide's block of SQL that contains the text.
func (s *systems) runGuideSQL(t *testing.T, text string) {
	t.Helper()
	guide, err := os.ReadFile("../../docs/guides/river.md")
	require.NoError(t, err)
	for _, block := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(guide), -1) {
		if strings.Contains(block[1], text) {
			_, err := s.pool.Exec(t.Context(), strings.ReplaceAll(block[1], "coppice.", s.env.Client().Store().Schema()+"."))
			require.NoError(t, err)
			return
		}
	}
	t.Fatalf("the guide has no SQL with %s", text)
}
