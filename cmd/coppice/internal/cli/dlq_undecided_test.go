package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

type transfer struct {
	Number   int  `json:"number"`
	IsEffect bool `json:"is_effect"` // its handler uses an effect, and the job is not once-only
}

func (transfer) Kind() string { return "transfer" }

// flakyBank fails every request while it is down, but has booked every third one by then.
type flakyBank struct {
	sync.Mutex
	isDown bool
	booked map[int]int // by the transfer's number
}

func (b *flakyBank) book(number int) (string, error) {
	b.Lock()
	defer b.Unlock()
	if !b.isDown || number%3 == 0 {
		b.booked[number]++
	}
	if b.isDown {
		return "", errors.New("read tcp: connection reset by peer")
	}
	return "booked", nil
}

func (b *flakyBank) work(ctx context.Context, job *engine.Job[transfer]) (string, error) {
	if !job.Args.IsEffect {
		return b.book(job.Args.Number)
	}
	return engine.Effect(ctx, engine.Once, "book", func(context.Context) (string, error) { return b.book(job.Args.Number) })
}

// comeBack ends the outage, and returns the bank's statement: the numbers that it has booked, in JSON.
func (b *flakyBank) comeBack() string {
	b.Lock()
	defer b.Unlock()
	b.isDown = false
	var numbers []int
	for number := range b.booked {
		numbers = append(numbers, number)
	}
	statement, _ := json.Marshal(numbers)
	return string(statement)
}

// bankOutage sends n transfers to a bank that is down, and returns when each is a dead letter. Half are in trees of 50, and every
// fifth uses an effect. The worker runs until the test ends.
func bankOutage(t *testing.T, f *fixture, n int) *flakyBank {
	t.Helper()
	bank := &flakyBank{isDown: true, booked: map[int]int{}}
	client, err := engine.NewClient(f.Pool, engine.ClientConfig{Schema: f.Schema, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	var roots, batch []*tree.Node
	for number := range n {
		job := tree.New(transfer{Number: number}, tree.Dedup(fmt.Sprint("transfer:", number)), tree.OnceFor(time.Hour))
		if number%5 == 0 {
			job = tree.New(transfer{Number: number, IsEffect: true})
		}
		if number < n/2 {
			roots = append(roots, job)
		} else if batch = append(batch, job); len(batch) == 50 {
			roots, batch = append(roots, tree.NewGroup().Add(batch...)), nil
		}
	}
	_, err = client.InsertMany(t.Context(), roots...)
	require.NoError(t, err)
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, bank.work)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	require.NoError(t, err)
	require.NoError(t, worker.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, worker.Stop(context.WithoutCancel(t.Context()))) })
	f.awaitCount(n, `{s}.dead_jobs WHERE reason = 'effect_in_flight'`)
	return bank
}

func (f *fixture) awaitCount(want int, rows string) {
	f.t.Helper()
	require.Eventually(f.t, func() bool {
		var n int
		err := f.Pool.QueryRow(f.t.Context(), "SELECT count(*) FROM "+strings.ReplaceAll(rows, "{s}", f.Schema)).Scan(&n)
		return err == nil && n == want
	}, 2*time.Minute, 50*time.Millisecond, rows)
}

func TestTwoCommandsSettleTheQuestionsOfAnOutage(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const n = 3_000
	f := newFixture(t)
	bank := bankOutage(t, f, n)
	statement := bank.comeBack()

	blind := f.run("dlq", "retry", "--all", "--yes")
	blind.fails(exitFailed, "it refused 3,000 of its entries (undecided)")
	require.Contains(t, blind.out, "(use --allow undecided)")
	require.Contains(t, f.run("status").ok(), "--allow undecided")

	f.run("dlq", "complete", "--reason", "effect_in_flight", "--where", "args.number="+statement, "--result", `"booked"`,
		"--why", "on the bank's statement", "--yes").ok()
	retry := []string{"dlq", "retry", "--reason", "effect_in_flight", "--allow", "undecided", "--why", "not on the statement"}
	f.run(retry...).fails(exitUsage, "2,000 jobs would repeat once-only work that may have happened")
	f.run(append(retry, "--yes", "--wait")...).ok()

	f.awaitCount(0, `(SELECT FROM {s}.jobs UNION ALL SELECT FROM {s}.dead_jobs) unfinished`)
	bank.Lock()
	defer bank.Unlock()
	for number := range n {
		require.Equal(t, 1, bank.booked[number], "transfer %d", number)
	}
}

func TestTheAdviceAfterAnOutageWorksAsPrinted(t *testing.T) {
	t.Parallel()
	const n = 100
	f := newFixture(t)
	bank := bankOutage(t, f, n)
	statement := bank.comeBack()
	printed := func(text, command string) [][]string {
		t.Helper()
		var all [][]string
		for _, line := range regexp.MustCompile(`coppice (`+command+`[-\w ]*)`).FindAllStringSubmatch(text, -1) {
			all = append(all, strings.Fields(line[1]))
		}
		require.NotEmpty(t, all, text)
		return all
	}
	status := f.run("status").ok()
	require.Contains(t, f.run(printed(status, "dlq show")[0]...).ok(), "dlq")

	plan := readJSON[view.Retry](f.run("dlq", "retry", "--all", "--dry-run", "--json"))
	require.Equal(t, n, plan.Refused[deadletter.RefusedUndecided])
	require.NotEmpty(t, plan.Shortfall)
	f.run("dlq", "retry", "--all", "--yes", "--no-wait").fails(exitFailed, "undecided")

	completed := f.run("dlq", "complete", "--where", "args.number="+statement, "--result", `"booked"`, "--why", "booked", "--yes").ok()
	require.Contains(t, completed, "the once-only work of 34 undecided jobs counts as done")
	for _, command := range printed(f.run("status").ok(), "dlq retry --dry-run --cause") {
		require.Contains(t, f.run(command...).ok(), "(use --allow undecided)")
		cause := command[len(command)-1]
		f.run("dlq", "retry", "--cause", cause, "--allow", "undecided", "--yes", "--no-wait").ok()
	}
	f.run("reaper", "run", "--drain").ok()
	f.awaitCount(0, `{s}.bulks WHERE state <> 'done'`)
	f.awaitCount(0, `(SELECT FROM {s}.jobs UNION ALL SELECT FROM {s}.dead_jobs) unfinished`)
	bank.Lock()
	defer bank.Unlock()
	for number := range n {
		require.Equal(t, 1, bank.booked[number], "transfer %d", number)
	}
	f.run("dlq", "retry", "--all", "--yes").ok() // an empty selection is no failure
	f.run("dlq", "retry", "--all", "--allow", "undecidd").fails(exitUsage, "the codes that can be allowed are")
}
