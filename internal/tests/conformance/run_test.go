//go:build unix

package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type runScenario struct {
	name string
	run  func(*trial)
}

func runScenarios() []runScenario {
	return []runScenario{
		{"frozen worker", frozenWorker},
		{"cancellation", cancellation},
		{"shutdown", shutdown},
		{"timeout", timeout},
		{"result", result},
		{"big integers", keepsDigits(`[9007199254740993,-123456789012345678901234567890]`)},
		{"long decimals", keepsDigits(`[0.1234567890123456789012345,1.10,1e400]`)},
		{"no result", noResult},
		{"facts", jobFacts},
		{"own key", ownKey},
		{"retry then success", retryThenSuccess},
		{"attempts exhausted", attemptsExhausted},
		{"fatal", fatal},
		{"snooze", snooze},
		{"cancels itself", cancelsItself},
		{"retry of the tree", retryOfTheTree},
		{"fan-out in rounds", fanOutInRounds},
		{"empty fan-out", emptyFanOut},
		{"paged results", pagedResults},
		{"dead children", deadChildren},
		{"invalid fan-out", invalidFanOut},
		{"oversized result", oversizedResult},
		{"huge result", hugeResult},
		{"progress", progress},
		{"logs", jobLogs},
		{"version", recordsVersion},
		{"group in order", groupInOrder},
		{"diamond", diamond},
		{"shares", inheritedShares},
		{"fair queue", fairQueue},
		{"failure job", failureJob},
		{"once-only effects", onceOnlySteps},
		{"killed in a step", killedInAStep},
		{"once-only job", onceOnlyJob},
		{"frozen in a once-only job", frozenInAOnceOnlyJob},
		{"tick", scheduledTick},
		{"skipped signal", skippedSignal},
		{"trace context", traceContext},
		{"until idle", waitsForRetries},
		{"missing finalizer", missingFinalizer},
	}
}

func TestRun(t *testing.T) {
	begin(t)
	c := newCluster(t, false)
	c.startAll(t)
	runAll(t, c, runPaths(), runScenarios())
}

func TestRunInProcesses(t *testing.T) {
	begin(t)
	c, paths := newCluster(t, false), []path{python, typescript}
	c.modes = []string{inProcesses}
	c.serve(t, 2)
	for _, p := range append(paths, inGo) {
		c.startWorker(t, p, tree.DefaultQueue, 8)
	}
	runAll(t, c, paths, append(runScenarios(), runScenario{"crash", crashedProcess}))
}

func crashedProcess(r *trial) {
	job := r.job(do("crash").inAttempt(1))
	r.result(r.begin(job))
	assert.Equal(r.t, 1, r.reaches(r.begin(job, tree.OnLost(tree.LostDeadLetter)), tree.Dead).Attempt)
}

func TestRunEncrypted(t *testing.T) {
	begin(t)
	c := newCluster(t, true)
	c.startAll(t)
	runAll(t, c, runPaths(), []runScenario{
		{"encrypted payloads", encryptedPayloads},
		{"latest need", latestNeed},
		{"diamond", diamond},
		{"failure job", failureJob},
		{"once-only effects", onceOnlySteps},
		{"shares", inheritedShares},
	})
}

func runAll(t *testing.T, c *cluster, paths []path, scenarios []runScenario) {
	t.Helper()
	for _, s := range scenarios {
		for _, p := range paths {
			t.Run(s.name+"/"+string(p), func(t *testing.T) {
				skipException(t, s.name, p)
				t.Parallel()
				s.run(c.newTrial(t, p))
			})
		}
	}
}

// oddText has what encoders and shells tend to change: quotes, controls, markup, a line separator, a byte order mark, a
// character beyond 16 bits, both forms of é, and a noncharacter.
const oddText = "\"'\\ $(x) \t\r\n\x01\x7f <&> \u2028 \ufeff \U0001F333 \u00e9 e\u0301 \u05d0 \uffff"

func result(r *trial) {
	for _, value := range []any{
		42, false, 0, "", "007", "null", oddText,
		[]any{},
		map[string]any{},
		map[string]any{oddText: []any{nil, 1.5}},
		map[string]any{"outcome": "fan_out", "children": []document{r.job()}},
		[]document{r.job()}, // data, not control messages
	} {
		got := r.reaches(r.begin(r.job(do("complete", value))), tree.Completed)
		assert.Equal(r.t, tokens(r.t, toJSON(value)), tokens(r.t, got.Result))
		assert.Equal(r.t, 1, got.Attempt)
	}
}

// keepsDigits passes a number from a job's args to its result, and from there to its finalizer's result.
func keepsDigits(numbers string) func(*trial) {
	return func(r *trial) {
		ids := r.insert(r.job().finalizing(do("list")).node().Add(r.job(do("complete", json.RawMessage(numbers))).node()))
		assert.Equal(r.t, numbers, string(fromJSON[family](r.result(ids[0])).Results[0].Result))
	}
}

func noResult(r *trial) {
	ids := r.insert(r.job().finalizing(do("list")).node().Add(r.job().node(), r.job(do("complete", nil)).node()))
	assert.Empty(r.t, fromJSON[family](r.result(ids[0])).Results)
	assert.Equal(r.t, 2, query[int](r.t, r.cluster, `SELECT count(*) FROM coppice.history WHERE id = ANY($1) AND result IS NULL`, ids[1:]))
}

func jobFacts(r *trial) {
	child := r.job(do("facts")).withAttempts(7)
	child.Priority, child.Tags, child.Meta = -3, []string{"a b", "é,"}, map[string]string{"trace": oddText}
	ids := r.insert(r.jobOn(inGo).node().Add(r.job().finalizing(do("facts")).node().Add(child.node())))
	got := fromJSON[facts](r.result(ids[2]))
	assert.Equal(r.t, facts{
		ID: ids[2], RootID: ids[0], ParentID: ids[1], Kind: r.path, Queue: tree.DefaultQueue, Priority: -3, Attempt: 1, MaxAttempts: 7,
		Tags: child.Tags, Meta: child.Meta, Checkpoint: json.RawMessage("null"),
	}, got)
	got = fromJSON[facts](r.result(ids[1]))
	assert.Equal(r.t, []any{true, 1, counts{Completed: 1}}, []any{got.Finalizer, got.Round, got.Children})
	r.result(ids[0])
}

func ownKey(r *trial) {
	ids := r.insert(r.jobOn(inGo).node().Add(r.job(do("facts")).withKey("row é").node()))
	assert.Equal(r.t, "row é", fromJSON[facts](r.result(ids[1])).Key)
	r.result(ids[0])
}

func retryThenSuccess(r *trial) {
	id := r.begin(r.job(do("retry", "not yet").inAttempt(1), do("retry", "nor now").inAttempt(2), do("facts")))
	assert.Equal(r.t, 3, fromJSON[facts](r.result(id)).Attempt)
	assert.Equal(r.t, []tree.Outcome{tree.OutcomeError, tree.OutcomeError}, r.failures(id))
}

func attemptsExhausted(r *trial) {
	id := r.begin(r.job(do("retry", "the disk is full")).withAttempts(3))
	assert.Contains(r.t, r.dies(id, tree.ReasonAttemptsSpent).Error, "the disk is full")
	assert.Len(r.t, r.events(id, "start"), 3)
}

func fatal(r *trial) {
	id := r.begin(r.job(do("fatal", "no such café")))
	assert.Contains(r.t, r.dies(id, tree.ReasonFatal).Error, "no such café")
	assert.Len(r.t, r.events(id, "start"), 1)
}

func snooze(r *trial) {
	id := r.begin(r.job(do("snooze", 7200).until("later"), do("facts")).withAttempts(1))
	assert.Equal(r.t, 1, r.reaches(id, tree.Scheduled).Snoozes)
	assert.InDelta(r.t, 7200, query[float64](r.t, r.cluster,
		`SELECT extract(epoch FROM run_at - created_at) FROM coppice.jobs WHERE id = $1`, id), patience.Seconds())
	r.open("later")
	r.coppice(r.t, "job", "run-now", fmt.Sprint(id), "--yes")
	assert.Equal(r.t, 1, fromJSON[facts](r.result(id)).Attempt)
	assert.Empty(r.t, r.failures(id))
}

func cancelsItself(r *trial) {
	assert.Contains(r.t, r.reaches(r.begin(r.job(do("cancel", "order withdrawn"))), tree.Cancelled).Error, "order withdrawn")
}

// One retry of a dead letter restores its dead sibling and parent, and does not run the completed child again.
func retryOfTheTree(r *trial) {
	broken := func(n int) *tree.Node {
		return r.job(do("wait", "fail"), do("fatal", "down").until("fixed"), do("complete", n)).node()
	}
	ids := r.insert(r.job().finalizing(do("sum")).node(tree.OnDead(tree.Fail)).Add(r.job(do("complete", 1)).node(), broken(10), broken(100)))
	r.result(ids[1])
	r.open("fail")
	r.dies(ids[0], tree.ReasonFailFast)
	r.open("fixed")
	r.coppice(r.t, "dlq", "retry", fmt.Sprint(ids[2]), "--yes")
	assert.Equal(r.t, "111", string(r.result(ids[0])))
	assert.Len(r.t, r.events(ids[1], "start"), 1)
}

// The second round repeats a key, whose child is not created again.
func fanOutInRounds(r *trial) {
	leaf := func(n int) document { return r.job(do("complete", n)).withKey(strconv.Itoa(n)) }
	branch := r.job(do("fan_out", []document{leaf(10), leaf(100)})).finalizing(do("sum"))
	id := r.begin(r.job(do("fan_out", []document{leaf(1), branch})).finalizing(
		do("fan_out", []document{leaf(1), leaf(1000)}).inRound(1), do("sum")))
	got := r.reaches(id, tree.Completed)
	assert.Equal(r.t, []any{"1111", 2, 3}, []any{string(got.Result), got.Round, r.countChildren(id)})
}

func diamond(r *trial) {
	const value = `{"n":9007199254740993}`
	ids := r.insert(tree.NewGroup().Add(
		r.job(do("complete", json.RawMessage(value))).withKey("top").node(),
		r.job(do("inputs")).withKey("left").node(tree.After("top")),
		r.job(do("skip", "not needed")).withKey("right").node(tree.After("top")),
		tree.NewGroup(tree.Key("join"), tree.After("left", "right")),
		r.job(do("inputs")).node(tree.After("left", "right", "join")),
	))
	r.reaches(ids[5], tree.Completed)
	inputs, err := engine.Wait[map[string]json.RawMessage](r.t.Context(), r.client, ids[5])
	require.NoError(r.t, err)
	assert.Equal(r.t, tokens(r.t, []byte(`{"join":null,"left":{"top":`+value+`}}`)), tokens(r.t, toJSON(inputs)))
	reason := "not needed"
	if r.encrypted && (r.path == command || r.path == webhook) {
		reason = fmt.Sprintf("[see the encrypted log: coppice job logs %d]", ids[3])
	}
	assert.Equal(r.t, reason, query[string](r.t, r.cluster,
		`SELECT error FROM coppice.history WHERE id = $1 AND skipped AND result IS NULL`, ids[3]))
	assert.JSONEq(r.t, "null", string(r.result(ids[0])))
}

func emptyFanOut(r *trial) {
	got := fromJSON[facts](r.result(r.begin(r.job(do("fan_out", []document{})).finalizing(do("facts")))))
	assert.Equal(r.t, []any{true, 1, counts{}}, []any{got.Finalizer, got.Round, got.Children})
}

// There are more children than any path has in one page. The Go worker runs them, to save time.
func pagedResults(r *trial) {
	children := make([]document, 1_050)
	for i := range children {
		children[i] = r.jobOn(inGo, do("complete", i)).withKey("k" + strconv.Itoa(i))
	}
	got := fromJSON[family](r.result(r.begin(r.job(do("fan_out", children)).finalizing(do("list"))))).Results
	require.Len(r.t, got, len(children))
	for i, child := range got {
		require.Equal(r.t, childResult{child.ID, children[i].Key, inGo, toJSON(i)}, child)
		require.True(r.t, i == 0 || child.ID > got[i-1].ID)
	}
}

func deadChildren(r *trial) {
	children := func() []*tree.Node {
		return []*tree.Node{
			r.job(do("complete", 1)).withKey("good").node(), r.job(do("fatal", "not an image")).withKey("bad").node(),
			r.jobOn(inGo, do("cancel", "not needed")).node(),
		}
	}
	ids := r.insert(r.job().finalizing(do("list")).node(tree.OnDead(tree.Proceed)).Add(children()...))
	got := fromJSON[family](r.result(ids[0]))
	assert.Equal(r.t, family{
		Results: []childResult{{ids[1], "good", r.path, toJSON(1)}},
		Dead:    []deadChild{{ids[2], "bad", r.path, tree.ReasonFatal, r.row(ids[2]).Error}},
	}, got)
	ids = r.insert(r.job().finalizing(do("facts")).node(tree.Tolerate(1)).Add(children()...))
	assert.Equal(r.t, counts{Completed: 1, Dead: 1, Cancelled: 1}, fromJSON[facts](r.result(ids[0])).Children)
}

func invalidFanOut(r *trial) {
	good := r.job().withKey("twin")
	for mentions, bad := range map[string]document{"twin": good, "kind": r.jobOn(""), "attempts": r.job().withAttempts(10_001)} {
		id := r.begin(r.job(do("fan_out", []document{good, bad})))
		got := r.dies(id, tree.ReasonBadFanOut)
		assert.Contains(r.t, got.Error, mentions)
		assert.Equal(r.t, []int{1, 0}, []int{got.Attempt, r.countChildren(id)})
	}
}

func oversizedResult(r *trial) {
	const longest = tree.MaxResultBytes - len(`""`)
	assert.Len(r.t, r.result(r.begin(r.job(do("fill", longest)))), tree.MaxResultBytes)
	assert.Equal(r.t, 1, r.dies(r.begin(r.job(do("fill", longest+1))), tree.ReasonBadResult).Attempt)
}

// The result is more than the API takes in one request.
func hugeResult(r *trial) {
	got := r.dies(r.begin(r.job(do("fill", 17<<20))), tree.ReasonBadResult)
	assert.Equal(r.t, 1, got.Attempt)
	assert.Regexp(r.t, "(more|larger) than", got.Error)
}

func timeout(r *trial) {
	id := r.begin(r.job(do("wait", "never")).withAttempts(2), tree.Timeout(500*time.Millisecond))
	r.dies(id, tree.ReasonAttemptsSpent)
	assert.Equal(r.t, []tree.Outcome{tree.OutcomeTimeout, tree.OutcomeTimeout}, r.failures(id))
	eventually(r.t, "every handler that had time to start is interrupted", func() bool {
		return len(r.events(id, "interrupted")) == len(r.events(id, "waiting never"))
	})
}

func cancellation(r *trial) {
	id := r.begin(r.job(do("wait", "never")))
	r.await(id, "waiting never")
	r.coppice(r.t, "job", "cancel", fmt.Sprint(id), "--yes")
	r.await(id, "interrupted")
	r.reaches(id, tree.Cancelled)
	assert.Len(r.t, r.events(id, "start"), 1)
	assert.Empty(r.t, r.failures(id))
}

func progress(r *trial) {
	checkpoint := map[string]any{"row": 7, "text": oddText}
	id := r.begin(r.job(do("progress", checkpoint).inAttempt(1), do("wait", "seen"), do("retry", "again").inAttempt(1), do("facts")))
	eventually(r.t, "the running job has progress", func() bool { return r.row(id).Progress == 0.5 })
	r.open("seen")
	assert.JSONEq(r.t, string(toJSON(checkpoint)), string(fromJSON[facts](r.result(id)).Checkpoint))
}

// The first job holds the group while a later job outside it runs, and the second holds it between its attempts.
func groupInOrder(r *trial) {
	var ids []tree.ID
	for i, job := range []document{r.job(do("wait", "go")), r.job(do("retry", "again").inAttempt(1)), r.job(), r.job()} {
		job.Priority = -i
		ids = append(ids, r.begin(job, tree.Group(r.dir)))
	}
	r.await(ids[0], "waiting go")
	r.result(r.begin(r.job()))
	r.open("go")
	r.result(ids[3])
	var got []string
	for _, e := range r.journal() {
		if i := slices.Index(ids, e.ID); i >= 0 && (e.Event == "start" || e.Event == "end") {
			got = append(got, fmt.Sprint(e.Event, i))
		}
	}
	assert.Equal(r.t, []string{"start0", "end0", "start1", "end1", "start1", "end1", "start2", "end2", "start3", "end3"}, got)
}

// ciphertext matches a payload as it is stored in an encrypted cluster.
const ciphertext = `^\["coppice.encrypted",1,"test","[^" ]+"\]$`

func encryptedPayloads(r *trial) {
	const secret = "top secret"
	id := r.begin(r.job(do("fan_out", []document{r.job(do("complete", secret))})).finalizing(do("list")))
	r.result(id)
	got, err := engine.Wait[family](r.t.Context(), r.client, id)
	require.NoError(r.t, err)
	require.Len(r.t, got.Results, 1)
	assert.Equal(r.t, toJSON(secret), got.Results[0].Result)
	stored := query[[]string](r.t, r.cluster,
		`SELECT array_agg(p::text) FROM coppice.history, unnest(ARRAY[args, result]) p WHERE root_id = $1`, id)
	assert.Len(r.t, stored, 4)
	for _, payload := range stored {
		assert.Regexp(r.t, ciphertext, payload)
	}
}

// The job has one attempt, so it would die if the shutdown used it up.
func shutdown(r *trial) {
	queue := "shutdown-" + string(r.path)
	worker := r.startWorker(r.t, r.path, queue, 1)
	id := r.begin(r.job(do("wait", "restarted"), do("facts")).withAttempts(1).inQueue(queue))
	r.await(id, "waiting restarted")
	registered := r.row(id).Worker
	worker.stop(r.t)
	r.await(id, "interrupted")
	assert.Equal(r.t, tree.Ready, r.row(id).State)
	assert.Zero(r.t, query[int](r.t, r.cluster, `SELECT count(*) FROM coppice.workers WHERE id = $1`, registered))
	r.open("restarted")
	r.startWorker(r.t, r.path, queue, 1)
	assert.Equal(r.t, 1, fromJSON[facts](r.result(id)).Attempt)
	assert.Empty(r.t, r.failures(id))
}

// The first worker finishes the job while a second one is running it. It has one slot, so its late outcome has been
// dealt with by the time that it has run another job.
func frozenWorker(r *trial) {
	queue := frozenQueue + string(r.path)
	frozen := r.startWorker(r.t, r.path, queue, 1)
	job := r.job(do("wait", "first").until("rescued"), do("complete", 1).until("rescued"), do("wait", "second"), do("complete", 2))
	ids := r.insert(r.jobOn(inGo).finalizing(do("sum")).node().Add(job.inQueue(queue).node()))
	r.await(ids[1], "waiting first")
	r.freeze(r.t, frozen)
	r.open("rescued")
	r.rescue(r.t, r.row(ids[1]).Worker)
	r.startWorker(r.t, r.path, queue, 1)
	r.await(ids[1], "waiting second")
	successor := r.row(ids[1]).Worker

	r.open("first")
	frozen.signal(r.t, syscall.SIGCONT)
	r.await(ids[1], "end")
	assert.NotEqual(r.t, successor, r.reaches(r.begin(r.job().inQueue(queue)), tree.Completed).Worker)
	got := r.row(ids[1])
	assert.Equal(r.t, []any{tree.Running, successor}, []any{got.State, got.Worker})

	r.open("second")
	assert.Equal(r.t, "2", string(r.result(ids[0])))
	assert.Equal(r.t, 1, r.row(ids[1]).Lost)
}
