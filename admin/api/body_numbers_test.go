package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestPayloadsMayHaveNumbersBeyondFloat64(t *testing.T) {
	t.Parallel()
	k := storetest.New(t)
	f, huge := serveFixture(t, k), json.RawMessage(`1e309`)
	f.post("/schedules", newSchedule("s", object{"kind": "k", "args": object{"n": huge}}, nil))
	require.Contains(t, f.get("/schedules/s").body, `{"n":1e309}`)
	f.post("/schedules", newSchedule("t", object{"kind": "k", "priority": huge}, nil)).requireProblem(http.StatusUnprocessableEntity, "invalid-job")

	const approval = `{"kind": "k", "children": [{"kind": "coppice.signal", "wait_for": {"name": "ok"}}]}`
	decode[view.Insert](f.post("/trees", json.RawMessage(approval)))
	root := k.QueryText(`SELECT min(id)::text FROM coppice.jobs`)
	decode[view.SentSignal](f.post(fmt.Sprint("/jobs/", root, "/signal"), object{"name": "ok", "payload": huge}))
	require.Equal(t, "1e309", k.QueryText(`SELECT value::text FROM coppice.results`))
}
