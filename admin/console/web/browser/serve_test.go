package browser_test

import (
	"bufio"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

// serve starts "coppice serve" on a port of loopback, and returns its address and a function that kills it.
func (c command) serve(t *testing.T, address string) (_ string, kill func()) {
	t.Helper()
	cmd := c.with(t, "serve", "--listen", address)
	output, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	kill = func() {
		_ = cmd.Process.Kill() // it may have been killed already
		_ = cmd.Wait()
	}
	t.Cleanup(kill)
	lines := bufio.NewScanner(output)
	for address = ""; address == "" && lines.Scan(); {
		address = regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(lines.Text())
	}
	require.NotEmpty(t, address, lines.Text())
	go func() {
		for lines.Scan() { // a full pipe would block the server
			continue
		}
	}()
	return address, kill
}

func (c command) token(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(string(c.run(t, append([]string{"token", "create"}, args...)...)))
}

func (b *tab) signInWith(token string) {
	b.t.Helper()
	b.fill("Token", token)
	b.click("Sign in")
	b.find("button", "", "Sign out")
}

// The demo has none of these: tokens, a server that dies, protected queues, and more dead letters than one plan covers.
func TestARealServerWithTokens(t *testing.T) {
	s := newNightlySite(t).site
	coppice := newCommand(buildCommand(t), s.db)
	admin := coppice.token(t, "ann", "--role", "admin")
	address, kill := coppice.serve(t, "127.0.0.1:0")
	b := openTab(t, "http://"+address+"/")
	b.load("/")
	b.signInWith(admin)

	// Each part continues from the one before.
	showProtectedQueues(t, s, coppice, b)
	keepTypingThroughARestart(t, s, b, kill, func() { coppice.serve(t, address) })
	signOutInAnotherTab(t, b)
	b.signInWith(coppice.token(t, "partner", "--role", "operator", "--queue", "rows"))
	removeAsALimitedOperator(t, s, b)
	b.click("Sign out")
	b.signInWith(admin)
	retryTwentyThousand(t, s, b)
}

func showProtectedQueues(t *testing.T, s *site, coppice command, b *tab) {
	t.Helper()
	const secret = "4111-1111"
	coppice.run(t, "queue", "hide", "hidden")
	withKeys := coppice
	withKeys.env = append([]string{"COPPICE_ENCRYPTION_KEYS=" + strings.TrimSpace(string(coppice.run(t, "encryption", "keygen", "2080-01")))}, coppice.env...)
	for queue, inserter := range map[string]command{"hidden": coppice, "encrypted": withKeys} {
		id := strings.TrimSpace(string(inserter.run(t, "job", "insert", "--kind", "charge", "--queue", queue, "--args", `{"card": "`+secret+`"}`)))
		coppice.run(t, "job", "dead-letter", id, "--why", "declined", "--yes")
		b.visit("/dead-letters/" + id)
		b.see(map[string]string{"hidden": "(hidden)", "encrypted": "Encrypted with key 2080-01"}[queue])
		for _, dialog := range []string{"Duplicate", "Dismiss", "Retry", "Delete"} {
			b.click(dialog)
			assert.NotContains(t, evaluate[string](b, `document.body.innerHTML + [...document.querySelectorAll("textarea")].map((e) => e.value)`), secret)
			b.click("Close")
		}
	}
	assert.Equal(t, 2, s.fixture(t).QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
}

func keepTypingThroughARestart(t *testing.T, s *site, b *tab, kill, start func()) {
	t.Helper()
	b.visit("/dead-letters")
	b.click("Dismiss all")
	b.fill("Reason", "the cards are cancelled")
	b.find("button", "", "Dismiss 2 dead letters")
	kill()
	b.click("Dismiss 2 dead letters")
	b.seeIn("dialog", "The server did not answer")
	b.seeIn(".account", "Polling")
	start()
	b.click("Dismiss 2 dead letters")
	b.seeIn(".toasts", "Dismissed 2 dead letters")
	b.seeIn(".account", "Live")
	assert.Equal(t, "the cards are cancelled", s.fixture(t).QueryText(`SELECT min(dismissed_why) FROM coppice.dismissed_jobs`))
}

func signOutInAnotherTab(t *testing.T, b *tab) {
	t.Helper()
	b.visit("/queues")
	b.seeIn("tbody", "hidden")
	ctx, cancel := chromedp.NewContext(b.ctx)
	defer cancel()
	require.NoError(t, chromedp.Do(ctx, chromedp.EmulateViewport(1360, 860)))
	other := &tab{t: t, ctx: ctx, base: b.base}
	other.load("/")
	const signOut = `document.querySelector("[aria-label='Sign out']")`
	for _, size := range [][2]int64{{1280, 600}, {800, 600}, {390, 700}, {1280, 800}} {
		other.do(chromedp.EmulateViewport(size[0], size[1]))
		if size[0] == 800 {
			other.click("Menu")
		}
		other.until(isInView(signOut))
		other.screenshot(fmt.Sprintf("sign-out-%d-%d", size[0], size[1]))
	}
	evaluate[bool](b, `(fetch = ((real) => (url, ...rest) => url.endsWith("/session") ? real(url, ...rest) : new Promise(() => {}))(fetch), true)`)
	other.click("Sign out") // the first tab makes no other request from which it could learn of that
	other.seeExactly("h1", "Sign in")
	cancel()
	b.seeExactly("h1", "Sign in")
	b.load("/")
}

func removeAsALimitedOperator(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	own := s.insertStalled(t, "rows", 1)
	shared := k.MustInsert(tree.New(anyJob{"payroll.total", "{}"}, tree.Queue("payroll")).Add(storetest.Tasks(1, tree.Queue("rows"))...))
	k.Kill(k.Worker(), "rows", 1)
	b.visit(fmt.Sprint("/dead-letters/", own[1]))
	b.click("Delete")
	b.seeIn("dialog", fmt.Sprintf("invoice.batch #%d starts at once", own[0]))
	b.click("Delete 1 dead letter")
	for _, view := range []string{"/", "/queues", "/queues?name=payroll", "/pipelines", fmt.Sprint("/dead-letters/", shared[1])} {
		b.visit(view)
		assert.NotContains(t, evaluate[string](b, textOf("main")), "payroll.total", view)
	}
	b.click("Delete")
	b.seeCount("dialog [type=submit]:disabled", 1)
	assert.NotContains(t, evaluate[string](b, textOf("dialog")), "payroll.total")
	b.click("Close")
	k.MustDeleteDead(shared[1])
}

func retryTwentyThousand(t *testing.T, s *site, b *tab) {
	t.Helper()
	k := s.fixture(t)
	parent := s.insertStalled(t, "large", 1)[0]
	k.Exec(`INSERT INTO coppice.dead_jobs (id, root_id, state, kind, queue, reason, args, failed_at, error)
		SELECT id, id, 'dead', 'mail.send', 'large', 'fatal', '{}', now(), 'connection refused'
		FROM (SELECT nextval('coppice.job_ids') AS id FROM generate_series(1, 19999)) ids`)
	// The page gets the first part of a plan, and the rest only when the test says so.
	const holdBack = `(window.rest = Promise.withResolvers(), window.real ??= fetch, fetch = async (url, init) => {
		if (/"cursor"|"dry_run":true,"quick":false/.test(init?.body ?? "")) await rest.promise;
		return real(url, init);
	}, true)`
	for _, action := range []struct{ open, first, whole string }{
		{"Delete all", "20,000 dead letters", fmt.Sprintf("invoice.batch #%d starts at once", parent)},
		{"Retry all", "dead letters planned so far", "20,000 jobs in 20,000 trees"},
	} {
		b.visit("/dead-letters")
		evaluate[bool](b, holdBack)
		b.until(control("button", "", action.open) + " && (found.click(), true)")
		b.seeIn("dialog", action.first)
		b.seeIn("dialog", "Found so far")
		assert.NotContains(t, evaluate[string](b, textOf("dialog")), action.whole)
		evaluate[bool](b, "(rest.resolve(), true)")
		b.seeIn("dialog", action.whole)
		b.seeIn("dialog", "Before you confirm")
	}
	b.click("Retry 20,000 jobs")
	b.see("20,000 of 20,000 dead letters processed")
	assert.NotEqual(t, "Done", evaluate[string](b, textOf(".page-header .badge")), "no worker has run them")
	assert.Zero(t, k.QueryInt(`SELECT count(*) FROM coppice.dead_jobs`))
}
