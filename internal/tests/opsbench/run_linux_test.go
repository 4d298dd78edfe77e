package opsbench

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// operation is a row of the benchmark. An interface that does not have it is left empty. Texts may use the names of [run.expand].
type operation struct {
	name   string
	given  func(*run) // creates the items
	singly bool       // each item takes a call of its own, so only the first of them are used
	slower int        // divides the number of items, if each is several jobs or transactions

	inGo       func(context.Context, *run) (any, error)
	command    string // see [run.runCommand]
	api        string // see [run.request]
	sql        string
	python     string // an expression
	typeScript string // an expression

	// With none of these, the output must have the id of each item.
	changes string // a table and a condition, which as many rows meet afterwards as there are items
	removes string // the same, which no row meets afterwards
	shows   string // a regular expression that the output matches
}

func (op operation) check(r *run) {
	var output strings.Builder
	for _, part := range r.output {
		text, isText := part.(string)
		if !isText {
			encoded, err := json.Marshal(part)
			require.NoError(r.T, err)
			text = string(encoded)
		}
		output.WriteString(text + "\n")
	}
	switch text := output.String(); {
	case op.changes != "":
		require.Equal(r.T, r.n, r.count(op.changes), "%.2000s", text)
	case op.removes != "":
		require.Zero(r.T, r.count(op.removes), "%.2000s", text)
	case op.shows != "":
		require.True(r.T, regexp.MustCompile(r.expand(op.shows)).MatchString(text), "%.2000s", text)
	default:
		shown := map[string]bool{}
		for _, number := range regexp.MustCompile(`\d+`).FindAllString(text, -1) {
			shown[number] = true
		}
		require.Len(r.T, r.ids, r.n)
		for _, id := range r.ids {
			require.True(r.T, shown[id.String()], "job %d is missing from: %.2000s", id, text)
		}
	}
}

// run is an operation on n items in a queue of their own.
type run struct {
	*site
	queue  string
	n      int
	ids    []tree.ID // of the items
	root   tree.ID   // of the tree whose children they are
	id     tree.ID   // of the item that a single call is for
	file   string    // the operation's input
	output []any
}

// at returns the run for the single call with an index.
func (r *run) at(i int) *run {
	one := *r
	if i < len(r.ids) {
		one.id = r.ids[i]
	}
	return &one
}

func (r *run) expand(text string) string {
	list := func(name string, item func(i int) string) {
		if strings.Contains(text, name) {
			items := make([]string, r.n)
			for i := range items {
				items[i] = item(i)
			}
			text = strings.ReplaceAll(text, name, strings.Join(items, ","))
		}
	}
	list("{jobs}", func(i int) string { return jobDocument(strconv.Itoa(i)) })
	list("{patches}", func(i int) string { return fmt.Sprintf(`"%d":{"fixed":%d}`, r.ids[i], i) })
	list("{entries}", func(i int) string { return fmt.Sprintf(`{"id":%d,"patch":{"fixed":%d}}`, r.ids[i], i) })
	ids, _ := json.Marshal(append([]tree.ID{}, r.ids...))
	return strings.NewReplacer("{queue}", r.queue, "{n}", strconv.Itoa(r.n), "{ids}", string(ids), "{id}", r.id.String(), "{root}", r.root.String(),
		"{file}", r.file, "{filter}", `"filter":{"queue":"`+r.queue+`"}`, "{from}", r.firstTick().Format(time.RFC3339),
		"{to}", lastTick().Format(time.RFC3339)).Replace(text)
}

func (r *run) count(rows string) int {
	return r.QueryInt(r.expand(`SELECT count(*) FROM coppice.` + rows))
}

func (r *run) dead() dlq.Filter { return dlq.Filter{Queue: r.queue} }

// order is the args of every job.
type order struct {
	Account int    `json:"account"`
	Path    string `json:"path"`
}

func (order) Kind() string { return "task" }

// jobDocument returns a job as JSON, which is also Python and TypeScript.
func jobDocument(account string) string {
	return `{"kind":"task","queue":"{queue}","args":{"account":` + account + `,"path":"/data/in/orders.csv"}}`
}

func (r *run) job(i int, options ...tree.Option) *tree.Node {
	return tree.New(order{i, "/data/in/orders.csv"}, tree.Queue(r.queue)).With(options...)
}

func (r *run) nodes(node func(i int) *tree.Node) []*tree.Node {
	nodes := make([]*tree.Node, r.n)
	for i := range nodes {
		nodes[i] = node(i)
	}
	return nodes
}

func (r *run) jobs(options ...tree.Option) []*tree.Node {
	return r.nodes(func(i int) *tree.Node { return r.job(i, options...) })
}

func (r *run) parent(children ...*tree.Node) *tree.Node {
	return r.job(0, tree.Queue(r.queue+"-parents")).Add(children...)
}

// insert takes the jobs of a queue as the items.
func (r *run) insert(queue string, nodes ...*tree.Node) {
	r.root = r.MustInsert(nodes...)[0]
	var err error
	r.ids, err = r.QueryIDs(`SELECT id FROM coppice.jobs WHERE queue = $1 ORDER BY id`, queue)
	require.NoError(r.T, err)
}

// settle claims n jobs of a queue in batches, and ends them.
func (r *run) settle(end func(tree.WorkerID, string, int), queue string, n int) {
	const batch = 500
	for ; n > 0; n -= batch {
		end(r.worker, queue, min(n, batch))
	}
}

func (r *run) write(name, text string) {
	r.file = filepath.Join(r.bench.folder, name)
	require.NoError(r.T, os.WriteFile(r.file, []byte(r.expand(text)), 0o600))
}

// What operations are given.

func readyJobs(r *run) { r.insert(r.queue, r.jobs()...) }

func scheduledJobs(r *run) { r.insert(r.queue, r.jobs(tree.Delay(time.Hour))...) }

func heldJobs(r *run) {
	readyJobs(r)
	r.must(onJobs(store.JobBulkSpec{Kind: store.BulkHold, Scope: store.ScopeJob})(r.T.Context(), r))
}

func completedJobs(r *run) {
	readyJobs(r)
	r.settle(r.CompleteNext, r.queue, r.n)
}

func deadJobs(r *run) {
	readyJobs(r)
	r.settle(r.Kill, r.queue, r.n)
}

func keptJobs(r *run) {
	deadJobs(r)
	r.must(r.letters.KeepMatching(r.T.Context(), storetest.Actor(), true, r.dead(), nil))
}

func dismissedJobs(r *run) {
	deadJobs(r)
	r.must(r.letters.Dismiss(r.T.Context(), storetest.Actor(), dlq.Decision{Filter: r.dead()}))
}

func expiredDeadJobs(r *run) {
	deadJobs(r)
	r.MustSetDeadRetention(r.queue, 24*time.Hour)
	r.Exec(`UPDATE coppice.dead_jobs SET failed_at = failed_at - interval '30 days' WHERE queue = $1`, r.queue)
}

func expiredHistory(r *run) {
	r.SeedHistory(2, 1_000_000_000, r.n, r.queue) // the purge before has freed these ids
	r.MustSetHistoryRetention(r.queue, new(time.Hour))
}

func exportedJobs(r *run) {
	deadJobs(r)
	var export bytes.Buffer
	r.must(r.letters.Export(r.T.Context(), &export, r.dead(), dlq.ExportOptions{}))
	r.write("export.jsonl", export.String())
	r.must(r.letters.DeleteMatching(r.T.Context(), storetest.Actor(), r.dead(), nil))
}

func waitingSteps(r *run) {
	r.insert(r.queue, r.nodes(func(int) *tree.Node { return r.parent(tree.WaitFor("approval", time.Hour, tree.Queue(r.queue))) })...)
}

func wideTree(r *run) { r.insert(r.queue, r.parent(r.jobs()...)) }

func stalledWideTree(r *run) {
	wideTree(r)
	r.settle(r.Kill, r.queue, r.n)
}

func completedWideTree(r *run) {
	wideTree(r)
	r.settle(r.CompleteNext, r.queue, r.n)
	r.settle(r.CompleteNext, r.queue+"-parents", 1)
}

// smallTrees have two children each. Their roots are the items.
func smallTrees(r *run) {
	r.insert(r.queue+"-parents", r.nodes(func(i int) *tree.Node { return r.parent(r.job(i), r.job(i)) })...)
}

func stalledSmallTrees(r *run) {
	smallTrees(r)
	r.settle(r.Kill, r.queue, 2*r.n)
}

func completedSmallTrees(r *run) {
	smallTrees(r)
	r.settle(r.CompleteNext, r.queue, 2*r.n)
	r.settle(r.CompleteNext, r.queue+"-parents", r.n)
}

// hourlySchedule has the name of the queue. The items are its ticks up to lastTick.
func hourlySchedule(r *run) {
	definition := schedule.Definition{Name: r.queue, Cron: "@hourly", Job: r.job(0), Overlap: schedule.OverlapAllow, Pace: 1000}
	r.must(r.scheduler.Create(r.T.Context(), definition, storetest.Actor()))
}

func lastTick() time.Time { return time.Now().UTC().Truncate(24 * time.Hour).Add(-24 * time.Hour) }

func (r *run) firstTick() time.Time { return lastTick().Add(-time.Duration(r.n-1) * time.Hour) }

func backfillingSchedule(r *run) {
	hourlySchedule(r)
	r.must(backfill(r.T.Context(), r))
}

func backfilledSchedule(r *run) {
	backfillingSchedule(r)
	r.must(startTicks(r.T.Context(), r))
	r.settle(r.CompleteNext, r.queue, r.n)
}

func (r *run) must(_ any, err error) { require.NoError(r.T, err) }
