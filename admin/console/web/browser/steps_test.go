package browser_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

// step has the kind that the fixture's workers claim.
func step(key string, after ...string) *tree.Node {
	return tree.New(anyJob{"task", "{}"}, tree.Key(key), tree.After(after...))
}

// insertSteps inserts a parent with its steps, and returns its id. Theirs follow it.
func (s *site) insertSteps(t *testing.T, queue string, steps ...*tree.Node) tree.ID {
	t.Helper()
	parent := tree.New(anyJob{"task", "{}"}, tree.Queue(queue))
	for _, child := range steps {
		parent.Add(child.With(tree.Queue(queue)))
	}
	return s.insert(t, parent)
}

// insertLayers inserts steps that each depend on all of the previous layer.
func (s *site) insertLayers(t *testing.T, widths ...int) tree.ID {
	t.Helper()
	var steps []*tree.Node
	var previous []string
	for _, width := range widths {
		var keys []string
		for i := range width {
			keys = append(keys, fmt.Sprint("s", len(steps)+1))
			steps = append(steps, step(keys[i], previous...))
		}
		previous = keys
	}
	return s.insertSteps(t, "layers", steps...)
}

func (b *tab) seeCount(selector string, n int) {
	b.t.Helper()
	b.until(js(`document.querySelectorAll(%s).length === %s`, selector, n))
}

func testGraph(t *testing.T, s *site, b *tab) {
	t.Helper()
	root := s.insertSteps(t, "graph", step("a"), step("b"), step("c", "a"), step("d", "a", "b"), step("e", "d"))
	b.visit(fmt.Sprint("/trees/", root))
	b.seeCount(".graph .unmet > path", 4)
	const places = `[...document.querySelectorAll(".step")].map((e) => e.style.cssText).join()`
	before := evaluate[string](b, places)

	k := s.fixture(t)
	w := k.Worker()
	k.CompleteNext(w, "graph", 1)
	k.KillWithError(w, "graph", "no such file")
	b.seeExactly(".step.failed strong", "b")
	b.seeExactly(".step.stuck strong", "d", "e")
	b.seeCount(".graph .stuck > path", 2)
	b.until(`/\dm?s\s+Completed/.test(` + textOf(".step.good") + `)`)
	assert.Equal(t, before, evaluate[string](b, places), "a refresh moves no step")

	b.until(`(document.querySelector(".tabs a:last-child").focus(), true)`)
	for _, move := range [][2]string{{kb.Tab, "b"}, {kb.ArrowRight, "d"}, {kb.ArrowRight, "e"}, {kb.ArrowLeft, "d"}} {
		b.press(move[0])
		b.seeExactly(".step:focus strong", move[1])
	}
	b.press(kb.Enter)
	b.seeIn(".selected-step", "waiting for 1 of its 2 dependencies")

	b.click("Open job")
	b.seeIn(".page-header", "Blocked")
	b.until("!" + control("button", "", "Seal"))
	b.click("Cancel")
	b.seeIn("dialog", "1 other job cannot run without them")
	b.visit(fmt.Sprint("/dead-letters/", root+2))
	b.click("Delete")
	b.seeIn("dialog", "2 jobs are cancelled")
}

func testGraphKeys(t *testing.T, s *site, b *tab) {
	t.Helper()
	const markup = "<img src=x onerror=alert(1)>"
	root := s.insertSteps(t, "keys", step("__proto__"), step(markup, "__proto__"), step("\"]\u202egpj", markup))
	b.visit(fmt.Sprint("/trees/", root))
	b.seeExactly(".step strong", "__proto__", markup, `"]\u202egpj`)
	b.click(`"]`)
	b.seeIn(".selected-step", markup)
	b.seeCount("main img", 0)
	assert.NotContains(t, evaluate[string](b, "document.body.innerHTML"), "\u202e")
}

func testGraphNeedsDependencies(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit(fmt.Sprint("/trees/", s.insertSteps(t, "nested", step("plain"), step("outer").Add(step("a"), step("b", "a")))))
	b.seeExactly(".tabs a", "Structure", "Timeline", "Audit log")
	b.click("Show graph")
	b.seeExactly(".step strong", "a", "b")
}

func testLargeGraph(t *testing.T, s *site, b *tab) {
	t.Helper()
	b.visit(fmt.Sprint("/trees/", s.insertLayers(t, 50, 50)))
	b.see("2,100 arrows are not drawn")
	b.seeCount(".step", 100)

	b.visit(fmt.Sprint("/trees/", s.insertLayers(t, 1, 2999)))
	b.click("Graph")
	b.see("100 of 3,000 steps")
	b.seeIn(".step", "Ready") // the one that all others wait for
	b.seeCount(".step", 100)
	b.click("Browse all")
	b.seeCount(".graph g > path", 99)
	b.click("Next steps")
	b.click("s200")
	b.seeExactly(".selected-step .tag", "s1")
}

func testGraphSignal(t *testing.T, s *site, b *tab) {
	t.Helper()
	root := s.insertSteps(t, "gate", tree.WaitFor("review", time.Hour, tree.Key("review"), tree.Prompt("Ship it?")), step("ship", "review"))
	b.visit(fmt.Sprint("/trees/", root))
	b.click("review")
	b.seeIn(".selected-step", "Ship it?")
	b.click("Approve")
	b.fill("Payload", `{"ticket":"OPS-7"}`)
	b.click("Approve")
	b.until(`document.querySelector(".selected-step details")?.textContent.includes("OPS-7")`)
}
