package browser_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func testShares(t *testing.T, s *site, b *tab) {
	t.Helper()
	const name = "eu/imports"
	k, queue := s.fixture(t), tree.Queue(name)
	w := k.Worker()
	id := k.MustInsert(storetest.Tasks(3, queue, tree.Share("acme"))...)[0]
	root := k.MustInsert(tree.NewGroup(queue).Add(storetest.Tasks(40, queue)...))[0]
	k.MustClaim(w, name, 10)
	k.MustInsert(append(storetest.Tasks(2, queue), storetest.Tasks(5, queue, tree.Share("<b>Zoë</b>"))...)...)

	b.visit("/queues")
	b.click(name)
	b.see("The oldest jobs start first.")
	b.seeExactly("td.main > :first-child", fmt.Sprint("Tree #", root), "acme", "<b>Zoë</b>", "Standalone jobs")
	b.seeExactly(`td[data-label="Running"]`, "7", "3", "0", "0")
	b.seeExactly(`td[data-label="Ready"]`, "33", "0", "5", "2")
	b.click("Make fair")
	b.assertAccessible("fairness")
	b.click("Turn on")
	b.see("Slots are divided")
	b.review("shares")

	b.visit("/queues")
	b.click("Settings of " + name)
	b.click("Change fairness")
	b.click("Turn off")
	b.see("is no longer fair")

	s.signIn("reader", api.RoleViewer)
	b.load(fmt.Sprint("/jobs/", id))
	b.click("acme")
	b.see("The oldest jobs start first.")
	require.NotContains(t, evaluate[string](b, "document.body.innerText"), "Make fair")
}
