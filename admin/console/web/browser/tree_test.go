package browser_test

import (
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

// insertDeepTree inserts three levels of jobs, and returns the root and the dead letter that blocks it.
func (s *site) insertDeepTree(t *testing.T) (root, dead tree.ID) {
	t.Helper()
	node := tree.New(anyJob{"site.publish", `{"site":"docs"}`})
	for range 3 {
		section := tree.New(anyJob{"section.render", "{}"})
		for range 8 {
			section.Add(tree.New(anyJob{"page.render", "{}"}))
		}
		node.Add(section)
	}
	receipt, err := s.Client.Insert(t.Context(), node)
	require.NoError(t, err)
	dead = receipt.IDs[len(receipt.IDs)-2]
	_, err = s.Client.DeadLetter(t.Context(), dead, engine.ScopeJob, engine.By{Actor: "on-call", Reason: "template not found"})
	require.NoError(t, err)
	return receipt.ID, dead
}

func testBlockingPath(t *testing.T, s *site, b *tab) {
	t.Helper()
	root, dead := s.insertDeepTree(t)
	b.visit(fmt.Sprint("/trees/", root))
	path := fmt.Sprintf(`^site.publish #%d\s+section.render #\d+\s+page.render #%d\s*$`, root, dead)
	b.until(js(`new RegExp(%s)`, path) + ".test(" + textOf(".blocking > .node > .node-name") + ")")
	b.see("8 × page.render")
	b.seeExactly(".tree-args", "site=docs")
	b.see("0 of 28 jobs completed")
	assert.NotRegexp(t, `(of |/ ?)27\b`, evaluate[string](b, textOf("main")), "a second count, without the root")
	b.click("Retry the tree")
	b.seeIn("dialog", fmt.Sprintf("site.publish #%d (site=docs)", root))
	b.click("Close")
	b.click("Show all causes")
	b.see("1 dead letter, 1 cause")
	b.visit(fmt.Sprint("/trees/", root))
	b.click("Go to the failed job")
	b.see("template not found")
	b.click("Show in tree")
	b.seeIn(".node.current", fmt.Sprint("#", dead))
}

// COPPICE_CONSOLE_CHILDREN sets the number of children; "make soak" uses a million.
func testLargeTree(t *testing.T, s *site, b *tab) {
	t.Helper()
	children := 5_000
	if text := os.Getenv("COPPICE_CONSOLE_CHILDREN"); text != "" {
		var err error
		children, err = strconv.Atoi(text)
		require.NoError(t, err)
	}
	streamed, err := s.Client.Stream(t.Context(), tree.New(anyJob{"large", "{}"}), func(yield func(*tree.Node, error) bool) {
		for i := 1; i <= children && yield(tree.New(anyJob{"part", "{}"}, tree.Key(fmt.Sprintf("part-%d-", i))), nil); i++ {
		}
	})
	require.NoError(t, err)
	b.visit(fmt.Sprint("/trees/", streamed.ID))
	b.until(`/jobs, such as #\d+/.test(document.body.innerText)`)
	b.click("Expand All " + human.Count(children))
	shows := func(n int) {
		t.Helper()
		b.seeIn(".virtual", fmt.Sprintf("part-%d-", n))
		assert.Less(t, evaluate[int](b, `document.querySelectorAll(".virtual li").length`), 20)
	}
	shows(1)
	b.until(`(found = document.querySelector(".virtual"), found.focus(), found.scrollTop = (found.scrollHeight - found.clientHeight) / 2)`)
	shows(children / 2)
	b.press(kb.End)
	shows(children)
	b.press(kb.PageUp)
	shows(children - 15)
	b.assertAccessible("a list of children")
}
