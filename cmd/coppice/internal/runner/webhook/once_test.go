package webhook

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestWhatAResponseSaysOfOnceOnlyWork(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const asks = "dead effect_in_flight"
	cases := []struct {
		status        int // 0: the connection breaks
		outcome, want string
	}{
		{200, "", "completed"},
		{0, "", asks},
		{303, "", asks},
		{307, "", asks},
		{408, "", asks},
		{499, "", asks},
		{500, "", asks},
		{503, "", asks},
		{524, "", asks},
		{200, "cancel", asks},
		{200, "completed", asks},
		{402, "", "dead fatal"},
		{429, "", "retrying"},
		{200, "not_done", "retrying"},
		{503, "Not-Done", "retrying"},
		{503, "snooze", "retrying"},
		{200, "snooze", "snoozed"},
		{200, "skip", "skipped"},
	}
	r := newReceiver(t, Config{}, func(w http.ResponseWriter, _ *http.Request, got received) {
		c := cases[got.message(t).Priority]
		if c.status == 0 {
			conn, _ := writeRaw(w, "")
			_ = conn.Close()
			return
		}
		w.Header().Set(outcomeHeader, c.outcome)
		w.Header().Set("Retry-After", "3600")
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(c.status)
	})
	down := httptest.NewServer(nil)
	down.Close()
	require.NoError(t, runner.Register(r.handlers, "down", newReceiver(t, Config{URL: down.URL}, nil).endpoint.Run))
	env := enginetest.New(t, r.handlers, enginetest.Config{})
	run := func(job *tree.Node, key string) string {
		env.Insert(t, job.With(tree.Dedup(key), tree.OnceFor(time.Hour), tree.WithBackoff(tree.Backoff{Base: time.Hour, Cap: time.Hour})))
		a := env.Step(t)
		return strings.TrimSpace(fmt.Sprint(a.Status, " ", a.Reason))
	}
	for i, c := range cases {
		assert.Equal(t, c.want, run(hook(`{}`, tree.Priority(i)), fmt.Sprint(i)), "%d %s", c.status, c.outcome)
		assert.Len(t, r.got(), i+1, "%d %s", c.status, c.outcome)
	}
	assert.Equal(t, "retrying", run(tree.New(downArgs{}), "down"))
}

type downArgs struct{}

func (downArgs) Kind() string { return "down" }
