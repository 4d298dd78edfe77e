package browser_test

import (
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/stretchr/testify/require"
)

// activate presses Tab until the control with this name has the focus, and then Enter.
func (b *tab) activate(name string) {
	b.t.Helper()
	b.tabTo(control("a, button, summary", "", name))
	b.press(kb.Enter)
}

// tabTo presses Tab until the element that a script returns has the focus.
func (b *tab) tabTo(script string) {
	b.t.Helper()
	b.until(script)
	for presses := 0; !evaluate[bool](b, script+` === document.activeElement`); presses++ {
		require.Less(b.t, presses, 100, "Tab does not reach %s", script)
		b.do(chromedp.KeyEvent(kb.Tab))
	}
}
