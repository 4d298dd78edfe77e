package webhook

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestARequestIsSignedWithEverySecret(t *testing.T) {
	t.Parallel()
	config := Config{Secrets: []string{secretOf("a"), secretOf("b")}, Headers: map[string]string{"x-team": "images"}}
	r := newReceiver(t, config, func(http.ResponseWriter, *http.Request, received) {})
	const args = `{"n":12345678901234567890.10,"url":"http://127.0.0.1:1/ignored","text":"é😀"}`
	enginetest.Call(t, r.handlers, hook(args), enginetest.Input{Attempt: 2}).Require(t, engine.StatusCompleted)
	got := r.got()[0]
	assert.NoError(t, got.verify(t, secretOf("a")))
	assert.NoError(t, got.verify(t, secretOf("b")))
	assert.Error(t, got.verify(t, secretOf("c")))
	assert.Equal(t, "images", got.header.Get("X-Team"))
	assert.Equal(t, "application/json", got.header.Get("Content-Type"))
	assert.Contains(t, string(got.body), `"args":`+args)
	assert.Equal(t, 2, got.message(t).Attempt)
	assert.NotRegexp(t, `results|dead_children|page`, string(got.body))
}

func TestTheIDChangesOnlyWithWhatTheAnswerDependsOn(t *testing.T) {
	t.Parallel()
	id := func(change func(*message)) string {
		m := &message{JobFacts: view.JobFacts{ID: 7, Kind: "hook", Args: json.RawMessage(`{}`), Attempt: 1}}
		change(m)
		id, err := m.id()
		require.NoError(t, err)
		return id
	}
	first := id(func(*message) {})
	assert.Regexp(t, `^msg_7_0_[0-9a-f]{24}$`, first)
	assert.Equal(t, first, id(func(m *message) { m.Attempt, m.FencingToken, m.Priority, m.MaxAttempts = 2, 9, 1, 20 }))
	seen := map[string]bool{first: true}
	for i, change := range []func(*message){
		func(m *message) { m.ID = 8 },
		func(m *message) { m.Round = 1 },
		func(m *message) { m.CreatedAt = time.Unix(1, 0) },
		func(m *message) { m.Args = json.RawMessage(`[]`) },
		func(m *message) { m.Children = &view.ChildCounts{Cancelled: 1} },
		func(m *message) { m.Results = []json.RawMessage{[]byte("1")} },
		func(m *message) { m.DeadChildren = []json.RawMessage{[]byte("1")} },
		func(m *message) { m.Page = &page{Number: 2} },
		func(m *message) { m.Page = &page{Number: 2, State: []byte("1")} },
	} {
		assert.False(t, seen[id(change)], "change %d", i)
		seen[id(change)] = true
	}
}

func TestTheBodyIsTheResult(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{
		"": "", " \n": "", "null": "", "OK\n": `"OK"`, "007": `"007"`,
		"{\n  \"n\": 9007199254740993.10\n}": `{"n":9007199254740993.10}`,
		`[{"kind":"hook"}]`:                  `[{"kind":"hook"}]`, `{"outcome":"fan_out","children":[]}`: `{"outcome":"fan_out","children":[]}`,
	} {
		assert.Equal(t, want, string(replying(t, 200, body).call(t, enginetest.Input{}).Require(t, engine.StatusCompleted).Result))
	}
	assert.Equal(t, "[1]", string(replying(t, 200, gzipped("[1]"), "Content-Encoding", "gzip").call(t, enginetest.Input{}).Result))
	brotli := replying(t, 200, "x", "Content-Encoding", "br", "Content-Type", "application/json")
	assert.JSONEq(t, `"data:application/octet-stream;base64,eA=="`, string(brotli.call(t, enginetest.Input{}).Result))
	brotli = replying(t, 200, "x", "Content-Encoding", "br", "Coppice-Outcome", "fan_out")
	assert.Contains(t, brotli.call(t, enginetest.Input{}).Require(t, engine.StatusDead).Message, "br")
	longest := strings.Repeat("x", tree.MaxResultBytes-len(`""`))
	replying(t, 200, longest).call(t, enginetest.Input{}).Require(t, engine.StatusCompleted)
	for _, body := range []string{longest + "x", "\xff", "a\x00"} {
		assert.Equal(t, tree.ReasonBadResult, replying(t, 200, body, "Content-Type", "application/json").call(t, enginetest.Input{}).Reason)
	}
}

func TestTheOutcomeHeaderSelectsOtherOutcomes(t *testing.T) {
	t.Parallel()
	call := func(status int, outcome, body string, headers ...string) *enginetest.Attempt {
		return replying(t, status, body, append(headers, outcomeHeader, outcome)...).call(t, enginetest.Input{})
	}
	for _, spelling := range []string{"fan_out", "Fan-Out"} {
		a := call(200, spelling, `[{"kind":"hook","args":1.10},{"kind":"other","children":[]}]`).Require(t, engine.StatusFannedOut)
		require.Len(t, a.Children, 2)
		assert.Equal(t, "1.10", string(a.Children[0].Args))
	}
	call(200, outcomeFanOut, "[]").Require(t, engine.StatusFannedOut)
	for body, want := range map[string]string{
		"": "must be a JSON list", "null": "must be a JSON list", `{"kind":"hook"}`: "must be a JSON list",
		`[{"kind":"hook"},]`: "trailing comma", `[{"kind":"hook"},{"kind":"hook","qeue":"a"}]`: "children[1]", `[null]`: "children[0]",
	} {
		a := call(200, outcomeFanOut, body)
		assert.Equal(t, tree.ReasonBadFanOut, a.Reason, body)
		assert.Contains(t, a.Message, want)
	}
	assert.Equal(t, 48*time.Hour, call(202, outcomeSnooze, "", "Retry-After", "172800").Require(t, engine.StatusSnoozed).Delay)
	assert.Contains(t, call(202, outcomeSnooze, "").Require(t, engine.StatusRetrying).Message, "needs a Retry-After")
	assert.Equal(t, "order withdrawn", call(200, outcomeCancel, "order withdrawn\n").Require(t, engine.StatusCancelled).Message)
	assert.Equal(t, "1", string(call(200, outcomeComplete, "1").Result))
	assert.Contains(t, call(200, "fanout", "[]").Require(t, engine.StatusDead).Message, `unknown Coppice-Outcome "fanout"`)
	call(500, outcomeFanOut, "[]").Require(t, engine.StatusRetrying)
}

// children returns completed children with the results 1 to n, followed by dead ones.
func children(n, dead int) (in enginetest.Input) {
	for i := range n {
		in.Children = append(in.Children, enginetest.Child{Key: strconv.Itoa(i + 1), Result: i + 1})
	}
	for range dead {
		in.Children = append(in.Children, enginetest.Child{Err: errors.New("broken")})
	}
	return in
}

func TestAFinalizerGetsItsChildrenInOneRequestOrNotAtAll(t *testing.T) {
	t.Parallel()
	r := replying(t, 200, "")
	r.call(t, enginetest.Input{Round: 1}).Require(t, engine.StatusCompleted)
	assert.Contains(t, string(r.got()[0].body), `"results":[],"dead_children":[]`)
	r.call(t, children(1, 1), tree.OnDead(tree.Proceed)).Require(t, engine.StatusCompleted)
	assert.Contains(t, string(r.got()[1].body), `"results":[{"id":2,"key":"1","kind":"child","result":1}],`+
		`"dead_children":[{"id":3,"kind":"child","reason":"attempts_spent","error":"broken"}]`)

	r.endpoint.maxResultsBytes = 1000
	a := r.call(t, children(100, 0)).Require(t, engine.StatusDead)
	assert.Contains(t, a.Message, "the results of 100 children exceed max_results_bytes")
	assert.Len(t, r.got(), 2)
}

// addUp is a receiver of pages. Its state is the sum of the results so far, less one for each dead child.
func addUp(t *testing.T) func(http.ResponseWriter, *http.Request, received) {
	t.Helper()
	return func(w http.ResponseWriter, _ *http.Request, got received) {
		var m struct {
			Page struct {
				Last  bool
				State int
			}
			Results []struct{ Result int }
			Dead    []struct{} `json:"dead_children"`
		}
		assert.NoError(t, json.Unmarshal(got.body, &m))
		sum := m.Page.State - len(m.Dead)
		for _, child := range m.Results {
			sum += child.Result
		}
		if !m.Page.Last {
			w.WriteHeader(http.StatusAccepted)
		}
		fmt.Fprint(w, sum)
	}
}

func TestPagesCarryTheReceiversState(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{1, 1000, DefaultResultsBytes} {
		r := newReceiver(t, Config{Paged: true, MaxResultsBytes: limit}, addUp(t))
		a := r.call(t, children(60, 20), tree.OnDead(tree.Proceed)).Require(t, engine.StatusCompleted)
		assert.Equal(t, strconv.Itoa(60*61/2-20), string(a.Result))
		ids := map[string]bool{}
		for i, got := range r.got() {
			m := got.message(t)
			assert.NoError(t, got.verify(t, secretOf("a")))
			assert.Equal(t, i+1, m.Page.Number)
			assert.Equal(t, i == len(r.got())-1, m.Page.Last)
			assert.Less(t, len(got.body), limit+600)
			ids[got.header.Get("webhook-id")] = true
		}
		assert.Len(t, ids, len(r.got()))
	}
}

func TestAPageThatIsNotAcceptedEndsTheAttempt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status  int
		outcome string
		want    engine.Status
	}{
		{200, "", engine.StatusDead},
		{202, outcomeFanOut, engine.StatusDead},
		{503, "", engine.StatusRetrying},
		{202, outcomeCancel, engine.StatusCancelled},
	} {
		r := replying(t, c.status, "[]", outcomeHeader, c.outcome)
		r.endpoint.paged, r.endpoint.maxResultsBytes = true, 100
		r.call(t, children(10, 0)).Require(t, c.want)
		assert.Len(t, r.got(), 1)
	}
}

func numbered(n int, then error) func(func(view.ChildResult, error) bool) {
	return func(yield func(view.ChildResult, error) bool) {
		for i := 1; i <= n; i++ {
			if !yield(view.ChildResult{ID: tree.ID(i), Kind: "child", Result: strconv.AppendInt(nil, int64(i), 10)}, nil) {
				return
			}
		}
		if then != nil {
			yield(view.ChildResult{}, then)
		}
	}
}

func noDeadChildren(func(view.DeadChild, error) bool) {}

func TestNoLastPageIsSentIfResultsCannotBeRead(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, Config{Paged: true, MaxResultsBytes: 100}, addUp(t))
	_, err := r.endpoint.finalize(t.Context(), &message{}, numbered(5, engine.ErrClaimLost), noDeadChildren)
	assert.ErrorIs(t, err, engine.ErrClaimLost)
	require.NotEmpty(t, r.got())
	for _, got := range r.got() {
		assert.False(t, got.message(t).Page.Last)
	}
}

func TestManyResultsArriveInBoundedPages(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const n = 200_000
	r := newReceiver(t, Config{Paged: true}, addUp(t))
	result, err := r.endpoint.finalize(t.Context(), &message{}, numbered(n, nil), noDeadChildren)
	require.NoError(t, err)
	assert.Equal(t, strconv.Itoa(n*(n+1)/2), string(result))
	assert.Len(t, r.got(), 3)
	for _, got := range r.got() {
		assert.Less(t, len(got.body), DefaultResultsBytes+600)
	}
}
