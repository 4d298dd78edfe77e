package browser_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

func testImpact(t *testing.T, s *site, b *tab) {
	t.Helper()
	k, by := s.fixture(t), engine.By{Actor: "test"}
	require.NoError(t, k.SetImpacts(t.Context(), map[string]tree.Impact{"checkout": tree.ImpactBlocking}, by))
	var ids []tree.ID
	for i, origin := range []string{"checkout", "search"} {
		id := s.insert(t, tree.New(anyJob{"order", "{}"}, tree.Subject(fmt.Sprint("user:", i)), tree.Origin(origin)))
		_, err := s.Client.DeadLetter(t.Context(), id, engine.ScopeJob, by)
		require.NoError(t, err)
		ids = append(ids, id)
	}
	b.visit("/dead-letters?tab=entries&kind=order")
	b.seeIn("tbody", "Blocking")
	b.assertAccessible("impact")
	b.click("user:1")
	b.seeExactly("tbody td > a.clamp", fmt.Sprint("order #", ids[1]))
	b.visit("/dead-letters?tab=entries&impact=blocking")
	b.click(fmt.Sprint("order #", ids[0]))
	b.see("checkout")
	b.visit("/dead-letters?kind=order&impact=degraded")
	b.click("Delete all matching")
	b.seeIn("dialog", "Impact: degraded")
	b.click("Delete 1 dead letter")
	b.seeIn(".page-header", "Done")
	k.RequireState(tree.Dead, ids[0])
}

func testImpactPage(t *testing.T, s *site, b *tab) {
	t.Helper()
	s.insert(t, tree.New(anyJob{"unwanted", "{}"}, tree.Subject("shop/user:42"), tree.Origin("web/checkout")))
	b.visit("/impact")
	b.fill("Subject", " shop/user:42 ")
	b.click("Look up")
	b.seeIn("tbody", "Degraded")

	b.click("Map an origin")
	b.fill("Origin", "web/checkout")
	b.click("Blocking")
	b.click("Save")
	b.seeIn("tbody", "Blocking")
	b.click("Remove web/checkout")
	b.click("Remove")
	b.seeIn("tbody", "Degraded")
}
