package browser_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func testTreeLimit(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insert(t, tree.New(anyJob{"crawl", "{}"}, tree.MaxRunning(3)).Add(tree.New(anyJob{"crawl.page", "{}"})))
	b.visit(fmt.Sprint("/trees/", id))
	b.see("at most 3 jobs of the tree running")
	b.click("Set limit")
	b.fill("Running jobs", "many")
	b.click("Save")
	b.seeIn("dialog", "is not a number")
	b.fill("Running jobs", "1,200")
	b.assertAccessible("tree limit")
	b.click("Save")
	b.see("at most 1,200 jobs of the tree running")
	require.Equal(t, 1200, s.fixture(t).MustJob(id).MaxRunning)
}
