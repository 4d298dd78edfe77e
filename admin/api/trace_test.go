package api_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestATraceContextReachesJobsAndTheirChildren(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	const first, second = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "00-0af7651916cd43dd8448eb211c80319c-00f067aa0ba902b7-01"
	f := newFixture(t)
	w := newRemoteWorker(t, tree.DefaultQueue, f)
	insert := func(path, parent string, body object) {
		r := f.request(http.MethodPost, path, body)
		r.Header.Set("Idempotency-Key", path)
		r.Header.Set("Traceparent", parent)
		r.Header.Set("Tracestate", "a=b")
		decode[object](f.send(r))
	}
	insert("/jobs", "nonsense", object{"kind": "task"})
	require.Empty(t, w.claimOne().Meta)

	full := strings.Repeat("x", tree.MaxMetaBytes-20)
	parent := object{"kind": "task", "children": []object{
		{"kind": "task"},
		{"kind": "task", "meta": object{"x": "y"}},
		{"kind": "task", "meta": object{"traceparent": second}},
		{"kind": "task", "meta": object{"x": full}},
		{"kind": "task", "key": "a", "delay": "1h"},
		{"kind": "task", "after": []string{"a"}},
	}}
	insert("/trees", first, parent)
	insert("/trees", second, parent) // a repeat
	for range 2 {
		jobs := w.claim(10)
		require.Len(t, jobs, 4)
		require.Equal(t, map[string]string{"traceparent": first, "tracestate": "a=b"}, jobs[0].Meta)
		require.Equal(t, map[string]string{"traceparent": first, "tracestate": "a=b", "x": "y"}, jobs[1].Meta)
		require.Equal(t, map[string]string{"traceparent": second}, jobs[2].Meta)
		require.Equal(t, map[string]string{"x": full}, jobs[3].Meta)
		w.settle(ending(jobs[0], "fan_out", "children", []object{parent}))
	}
	require.Equal(t, first, f.QueryText(`SELECT meta ->> 'traceparent' FROM coppice.jobs ORDER BY id DESC LIMIT 1`), "a blocked job")
}
