package browser_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// patience is how long a test waits for the page before it fails.
const patience = time.Minute

// tab is a page of a browser, which a test uses as a person would. The page responds to an action some time after it, so
// check it with the methods that wait: see, seeIn, seeExactly and until.
type tab struct {
	t       *testing.T
	ctx     context.Context //nolint:containedctx // chromedp identifies a tab by its context
	base    string          // the console's URL
	actions int             // clicks so far
}

// preferHeadlessShell chooses Debian's build of Chromium without a user interface, if it is installed, because it needs less CPU time.
func preferHeadlessShell() chromedp.ContextOption {
	const path = "/usr/lib/chromium/chromium-headless-shell"
	if _, err := os.Stat(path); err != nil {
		return chromedp.WithAllocatorOptions()
	}
	return chromedp.WithAllocatorOptions(chromedp.ExecPath(path))
}

// openTab starts a browser. The test fails if the page throws an exception or violates its Content-Security-Policy.
func openTab(t *testing.T, base string) *tab {
	t.Helper()
	var mu sync.Mutex
	var problems []string
	ctx, cancel := chromedp.NewContext(context.WithoutCancel(t.Context()), preferHeadlessShell(), chromedp.WithListener(func(event any) {
		mu.Lock()
		defer mu.Unlock()
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			problems = append(problems, e.ExceptionDetails.Text+" "+e.ExceptionDetails.Exception.Description)
		case *log.EventEntryAdded:
			if e.Entry.Level == "error" && e.Entry.Source != "network" { // the console shows failed requests itself
				problems = append(problems, e.Entry.Text)
			}
		}
	}))
	t.Cleanup(func() {
		cancel()
		mu.Lock()
		defer mu.Unlock()
		assert.Empty(t, problems, "the browser's log")
	})
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(1360, 860)), "start Chromium")
	return &tab{t: t, ctx: ctx, base: base}
}

func (b *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, patience)
	defer cancel()
	require.NoError(b.t, chromedp.Do(ctx, steps...))
}

// js formats a script whose arguments are encoded as JSON.
func js(format string, args ...any) string {
	encoded := make([]any, len(args))
	for i, arg := range args {
		text, _ := json.Marshal(arg)
		encoded[i] = string(text)
	}
	return fmt.Sprintf(format, encoded...)
}

// evaluate returns the value of a script, which may be a promise.
func evaluate[T any](b *tab, script string) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, 2*patience)
	defer cancel()
	value, err := chromedp.Run(ctx, chromedp.Evaluate[T](script, chromedp.EvalAwaitPromise))
	require.NoError(b.t, err)
	return value
}

// until waits for a script to return a truthy value. If it never does, the failure shows the text of the page.
func (b *tab) until(script string) {
	b.t.Helper()
	ok := evaluate[bool](b, `new Promise((resolve) => {
		const end = Date.now() + `+js("%s", patience.Milliseconds())+`;
		const check = () => (`+script+`) ? resolve(true) : Date.now() > end ? resolve(false) : setTimeout(check, 30);
		requestAnimationFrame(check);
	})`)
	if !ok {
		b.t.Fatalf("never true: %s\n%s", script, evaluate[string](b, textOf("main, dialog, .toasts")))
	}
}

// settle waits until nothing on the page is loading.
func (b *tab) settle() {
	b.t.Helper()
	b.until(`document.querySelector("h1") && !document.querySelector("[aria-busy=true]")`)
}

// visit goes to a view, such as "/trees/7", by way of an empty one, so that nothing of the previous view remains.
func (b *tab) visit(view string) {
	b.t.Helper()
	const notFound = `document.querySelector("h1")?.innerText === "Page not found"`
	b.until(`(location.hash = "/none", ` + notFound + `)`)
	b.until(js(`(location.hash = %s, !(`+notFound+`))`, view))
	b.settle()
}

// load reloads the console at a view.
func (b *tab) load(view string) {
	b.t.Helper()
	b.do(chromedp.Navigate("about:blank"), chromedp.Navigate(b.base+"#"+view))
	b.settle()
}

// textOf returns a script for the text of all elements that match a selector, one on each line.
func textOf(selector string) string {
	return js(`[...document.querySelectorAll(%s)].map((e) => e.innerText).join("\n")`, selector)
}

// see waits until the page shows a text.
func (b *tab) see(text string) {
	b.t.Helper()
	b.seeIn("body", text)
}

// seeIn waits until the elements that match a selector show a text.
func (b *tab) seeIn(selector, text string) {
	b.t.Helper()
	b.until(textOf(selector) + js(`.includes(%s)`, text))
}

// seeExactly waits until the elements that match a selector show these lines and no others.
func (b *tab) seeExactly(selector string, lines ...string) {
	b.t.Helper()
	b.until(textOf(selector) + js(`.trim() === %s`, strings.Join(lines, "\n")))
}

// control returns a script that looks for an enabled control whose name starts with the given one, and stores it in
// window.found. If a dialog is open, only its controls count. row, unless empty, is a text of the control's table row or
// list item.
func control(selector, row, name string) string {
	return js(`(window.found = [...(document.querySelector("dialog") ?? document).querySelectorAll(%s)].find((e) =>
		e.checkVisibility() && !e.disabled && (e.closest("tr, li")?.innerText ?? "").includes(%s) &&
		(e.ariaLabel ?? e.labels?.[0]?.innerText ?? e.innerText).trim().startsWith(%s)))`, selector, row, name)
}

// find waits for a [control].
func (b *tab) find(selector, row, name string) {
	b.t.Helper()
	b.until(control(selector, row, name))
}

// click clicks a control with the mouse, and counts that as an action.
func (b *tab) click(name string) {
	b.t.Helper()
	b.clickInRow("", name)
}

// aim scrolls to window.found and stores its center in window.target. The next click sets window.hit, or is discarded if it
// lands elsewhere.
const aim = `(() => {
	found.scrollIntoView({block: "center"});
	const box = found.getClientRects()[0];
	window.target = [box.x + box.width / 2, box.y + box.height / 2];
	window.hit = false;
	window.checkClick ??= (event) => {
		window.hit = event.composedPath().includes(found);
		if (hit) return;
		event.preventDefault();
		event.stopImmediatePropagation();
	};
	addEventListener("click", checkClick, {capture: true, once: true});
	return true;
})()`

// clickInRow tries again if the control is moved, covered, disabled or replaced before the click arrives.
func (b *tab) clickInRow(row, name string) {
	b.t.Helper()
	for end := time.Now().Add(patience); ; {
		b.until(control("a, button, input, summary", row, name) + " && " + aim)
		at := evaluate[[2]float64](b, "target")
		b.do(chromedp.MouseClickXY(at[0], at[1]))
		if evaluate[bool](b, "hit") {
			break
		}
		require.True(b.t, time.Now().Before(end), "no click reached %q", name)
	}
	b.actions++
	b.settle()
}

// fill replaces the text of a field.
func (b *tab) fill(name, text string) {
	b.t.Helper()
	b.until(control("input, textarea", "", name) +
		js(` && (found.focus(), found.select(), document.execCommand(%[1]s ? "insertText" : "delete", false, %[1]s))`, text))
	b.settle()
}

func (b *tab) press(keys string) {
	b.t.Helper()
	b.do(chromedp.KeyEvent(keys))
	b.settle()
}

// setTheme changes the theme as the preferences of another tab do, and waits until the page is drawn with it.
func (b *tab) setTheme(theme string) {
	b.t.Helper()
	b.until(js(`(localStorage.setItem("coppice.theme", %s), dispatchEvent(new StorageEvent("storage")))`, theme))
	b.until(js(`document.documentElement.dataset.theme === %s`, theme))
	b.until(`[...document.querySelectorAll(".plot")].every((plot) => plot.firstChild?.clientWidth === plot.clientWidth)`)
}

// assertAccessible runs axe-core on the page as it is.
func (b *tab) assertAccessible(name string) {
	b.t.Helper()
	if !evaluate[bool](b, `"axe" in window`) {
		source, err := os.ReadFile("../node_modules/axe-core/axe.min.js")
		require.NoError(b.t, err, `run "npm ci"`)
		evaluate[bool](b, string(source)+"\n;true")
	}
	findings := evaluate[[]string](b, `axe.run({resultTypes: ["violations"], preload: false})
		.then((result) => result.violations.map((v) => v.id + ": " + v.nodes[0].html + " " + v.nodes[0].failureSummary))`)
	assert.Empty(b.t, strings.Join(findings, "\n"), name)
}

// assertNoInnerScroller checks that the open dialog hides nothing in a part that scrolls by itself.
func (b *tab) assertNoInnerScroller() {
	b.t.Helper()
	assert.Empty(b.t, evaluate[[]string](b, `[...document.querySelector("dialog").querySelectorAll("*")]
		.filter((e) => /auto|scroll/.test(getComputedStyle(e).overflowY) && e.scrollHeight > e.clientHeight + 1)
		.map((e) => e.cloneNode().outerHTML)`), "parts of the dialog that scroll")
}
