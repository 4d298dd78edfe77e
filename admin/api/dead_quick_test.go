package api_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func TestQuickAnswersSayThatTheyArePartial(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, fingerprint, error, args, failed_at)
		SELECT i, i, 'dead', 'k', 'q', 'fatal', 'f', CASE WHEN i = 1 THEN 'rare' ELSE 'common' END, '{}', now() - interval '1 hour'
		FROM generate_series(1, 21000) i`)
	type answer struct {
		Letters                 []view.DeadLetter
		Next                    string
		More, Partial           bool
		Total, Matched, Planned int
		Jobs                    int
	}
	page := decode[answer](f.get("/dead-letters?text=rare&quick=true"))
	require.Empty(t, page.Letters)
	page = decode[answer](f.get("/dead-letters?text=rare&quick=true&cursor=" + page.Next))
	require.Len(t, page.Letters, 1)
	require.Empty(t, page.Next)

	require.Equal(t, answer{Total: 21_000}, decode[answer](f.get("/dead-letters/causes?quick=true")))
	require.Equal(t, answer{Total: 2_000, Partial: true}, decode[answer](f.get("/dead-letters/causes?text=common&quick=true")))
	require.Equal(t, answer{Total: 20_999}, decode[answer](f.get("/dead-letters/causes?text=common")))

	all, common := object{"all": true}, object{"text": []string{"common"}}
	dryRun := func(filter object) answer {
		return decode[answer](f.post("/dead-letters/delete", object{"filter": filter, "quick": true, "dry_run": true}))
	}
	require.Equal(t, answer{Matched: 21_000}, dryRun(all))
	require.Equal(t, answer{Matched: 2_000, Partial: true}, dryRun(common))
	f.post("/dead-letters/delete", object{"filter": all, "quick": true}).requireProblem(http.StatusUnprocessableEntity, "invalid-request")

	plan := decode[answer](f.post("/dead-letters/plan", object{"filter": all, "quick": true}))
	require.Equal(t, answer{More: true, Matched: 21_000, Planned: 1_000, Jobs: 1_000, Next: plan.Next}, plan)
	plan = decode[answer](f.post("/dead-letters/plan", object{"filter": all, "cursor": plan.Next}))
	require.Equal(t, answer{Matched: 21_000, Jobs: 21_000}, plan)
	f.post("/dead-letters/plan", object{"filter": all, "cursor": "?"}).requireProblem(http.StatusUnprocessableEntity, "invalid-request")
}
