package browser_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/demo/incident"
)

func TestASecondEditOfTheArgsIsAConflict(t *testing.T) {
	s, by := newSite(t, incident.Small()), engine.By{Actor: "someone else"}
	id := s.insertDead(t, anyJob{"ledger", `{"to":"a","price":1.10}`}, by)
	b := openTab(t, s.url)
	b.load(fmt.Sprint("/dead-letters/", id))
	edit := func(old, text string) {
		b.find("textarea", "", "Args of")
		b.fill("Args of", evaluate[string](b, js(`found.value.replace(%s, %s)`, old, text)))
		b.click("Save 1 dead letter")
	}
	b.click("Edit args")
	b.find("textarea", "", "Args of")
	require.NoError(t, dlq.New(s.Client.Store()).Edit(t.Context(), by, id, dlq.Edit{Patch: []byte(`{"to":"x"}`)}))
	edit(`"a"`, `"b"`)
	b.seeIn("dialog", "Someone has changed these args since you opened them")
	b.review("edit-conflict")

	b.click("Close")
	b.click("Edit args")
	edit("1.10", "2")
	b.see("Edited 1 dead letter")
	job, err := s.Client.Store().Job(t.Context(), id)
	require.NoError(t, err)
	assert.JSONEq(t, `{"to":"x","price":2}`, string(job.Args))
}
