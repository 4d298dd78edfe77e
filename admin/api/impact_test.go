package api_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/tree"
)

func TestImpact(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	type object = map[string]any
	impact := func() tree.Impact { return decode[view.SubjectImpact](f.get("/subjects/shop%2Fuser:1")).Impact }
	assert.Equal(t, tree.ImpactNone, impact())
	assert.Contains(t, f.post("/jobs", object{"kind": "task", "subject": ""}).requireProblem(422, "invalid-job"), "subject: is empty")
	decode[object](f.post("/trees", object{
		"kind": "task", "subject": "shop/user:1", "origin": "checkout", "children": []object{{"kind": "task"}},
	}))
	child := f.KillWithError(f.Worker(), tree.DefaultQueue, "declined")

	assert.True(t, decode[view.OriginChange](f.post("/origins/checkout", object{"impact": "blocking", "dry_run": true})).Changed)
	assert.Equal(t, tree.ImpactDegraded, impact())
	decode[object](f.post("/origins/checkout", object{"impact": "blocking"}))
	assert.Equal(t, tree.ImpactBlocking, impact())
	assert.Len(t, decode[view.Origins](f.get("/origins")).Origins, 1)

	letters := decode[view.DeadLetters](f.get("/dead-letters?impact=blocking")).Letters
	assert.Equal(t, []any{child, "shop/user:1", tree.ImpactBlocking}, []any{letters[0].ID, letters[0].Subject, letters[0].Impact})
	assert.Empty(t, decode[view.DeadLetters](f.get("/dead-letters?impact=none&quick=true")).Letters)
	f.get("/dead-letters?impact=severe").requireProblem(422, "invalid-filter")

	assert.True(t, decode[view.OriginChange](f.post("/origins/checkout/delete", object{})).Changed)
	assert.Equal(t, tree.ImpactDegraded, impact())
}
