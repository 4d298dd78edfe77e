package api_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestAnEditThatFailsSaysHowManyItWrote(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	ids := f.MustInsert(storetest.Tasks(1001, tree.Queue("mail"))...)
	f.Kill(f.Worker(), "mail", len(ids))
	f.Exec(fmt.Sprintf(`ALTER TABLE coppice.dead_jobs ADD CHECK (id <> %d OR priority = 0)`, ids[1000]))
	got := f.post("/dead-letters/edit", object{"ids": ids, "priority": 3})
	require.Contains(t, got.requireProblem(422, "rejected-by-database"), "1,000 dead letters edited before this error")
	require.Contains(t, got.body, `"applied":1000`)
	require.Equal(t, 1000, f.QueryInt(`SELECT count(*) FROM coppice.dead_jobs WHERE priority = 3`))
}

func TestAnEditDoesNotRevealTheShapeOfHiddenArgs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ids := []tree.ID{f.deadIn("pay", `{"cards": [1], "to": "ann"}`, "declined")}
	decode[object](f.post("/queues/pay/hide", nil))
	for _, dryRun := range []bool{true, false} {
		try := func(path string) string {
			return f.post("/dead-letters/edit", object{"ids": ids, "fields": []object{{"path": path, "value": 1}}, "dry_run": dryRun}).body
		}
		require.Equal(t, try("cards[2]"), try("cards[1]"))
		require.Equal(t, try("to.x"), try("absent.x"))
	}
	require.Equal(t, 1, decode[view.Edit](f.post("/dead-letters/edit", object{"ids": ids, "args": object{"to": "bo"}})).Written)
}
