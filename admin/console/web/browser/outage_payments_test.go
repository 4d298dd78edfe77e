package browser_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func accountClosed(n int) bool { return n%100 == 7 }

func sendPayout(args item, _ int, during bool) error {
	const refused = `POST https://bank.example/v2/transfers/%d: HTTP 422: {"code":"refused","detail":%q}`
	switch {
	case accountClosed(args.N):
		return fmt.Errorf(refused, 88000+args.N, "account_closed")
	case during:
		return fmt.Errorf(refused, 88000+args.N, "bank_offline")
	}
	return nil
}

func callGateway(args item, attempt int, during bool) error {
	if !during {
		return nil
	}
	const page = "<!DOCTYPE html>\n<html><head><title>%[1]s</title></head>\n<body><center><h1>%[1]s</h1></center><hr>nginx</body></html>"
	post := fmt.Sprintf(`Post "https://gateway.example/orders/%d": `, 5000+args.N)
	texts := []string{
		fmt.Sprintf(page, "502 Bad Gateway"),
		post + "context deadline exceeded (Client.Timeout exceeded while awaiting headers)",
		fmt.Sprintf(page, "503 Service Temporarily Unavailable"),
		post + fmt.Sprintf("read tcp 192.0.2.7:%d->192.0.2.40:443: read: connection reset by peer", 40000+args.N),
		fmt.Sprintf(page, "504 Gateway Time-out"),
		post + "net/http: TLS handshake timeout",
		post + "unexpected EOF",
		"upstream connect error or disconnect/reset before headers. reset reason: overflow",
	}
	return errors.New(texts[(args.N+attempt*(1+args.N/9))%9%len(texts)]) // the first is the most frequent
}

func postToLedger(args item, _ int, _ bool) error {
	const trace = `Traceback (most recent call last):
  File "/app/ledger/post.py", line 41, in <module>
    post(json.load(sys.stdin))
  File "/app/ledger/post.py", line 27, in post
    book = BOOKS[entry["target"]]
           ~~~~~^^^^^^^^^^^^^^^^^
KeyError: 'test'`
	if args.Target == "test" {
		return fmt.Errorf("exit status 1: %s", trace)
	}
	return nil
}

func newPaymentsOutage(t *testing.T) *outage {
	t.Helper()
	o := newOutage(t, []string{"payouts", "orders", "ledger"}, map[string]itemHandler{
		"payout.send": sendPayout, "order.charge": callGateway, "order.refund": callGateway, "order.void": callGateway,
		"ledger.post": postToLedger, "receipt.send": succeed, "tax.report": succeed,
	})
	o.batch(t, "payouts", 400, func(i int) *tree.Node { return item{N: i}.job("payout.send", "payouts") })
	for _, kind := range []string{"order.charge", "order.refund", "order.void"} {
		o.batch(t, "orders", 45, func(i int) *tree.Node { return item{N: i}.job(kind, "orders", tree.MaxAttempts(3)) })
	}
	o.batch(t, "ledger", 120, func(i int) *tree.Node {
		return item{i, []string{"test", "eu", "us"}[i%3]}.job("ledger.post", "ledger", tree.Tags([]string{"v42", "v41", "v41"}[i%3]))
	})
	o.awaitRows(t, "jobs WHERE state <> 'waiting'", 0)

	o.batch(t, "orders", 4, func(i int) *tree.Node { return item{N: i}.job("receipt.mail", "orders") })
	by := store.By{Actor: "dana", Reason: "load test"}
	require.NoError(t, o.Client.Store().SetLimit(t.Context(), "tax-office", store.Limit{Rate: 2.0 / 3600, Burst: 1}, by))
	o.batch(t, "ledger", 31, func(i int) *tree.Node { return item{N: i}.job("tax.report", "ledger", tree.Limit("tax-office")) })
	o.awaitRows(t, "jobs WHERE kind = 'tax.report'", 30)
	o.fixture(t).MustSetDeadRetention("payouts", 36*time.Hour)
	o.fixture(t).Exec(`UPDATE coppice.dead_jobs SET failed_at = now() - interval '31 hours' + interval '1 minute' * CASE queue
		WHEN 'payouts' THEN id % 23 + id % 17 WHEN 'orders' THEN 38 + id % 7 + id % 11 ELSE id * id % 59 END`)
	o.end(t)
	return o
}

func TestPaymentsOutageIsCleanedUpFromTheOverview(t *testing.T) {
	o := newPaymentsOutage(t)
	b := openTab(t, o.url)
	b.load("/")
	b.review("payments-overview")
	b.click("Review causes")
	b.seeCount("tbody tr .sparkline", 3)
	assert.NotRegexp(t, "Traceback|DOCTYPE", evaluate[string](b, textOf("tbody")))
	b.click("8 related causes")
	b.seeIn(".related", "TLS handshake timeout")
	b.review("payments-related")

	b.solve("purge", func() {
		b.clickInRow("purge", "Change retention")
		b.fill("Dead letters", "90d")
		b.click("Save")
	})
	b.solve("refused", func() {
		b.click("Retry all")
		b.seeIn("dialog", "account_closed 4")
		b.review("payments-retry-all")
		b.click("bank_offline 396")
		b.click("Retry all matching")
		b.seeIn(".unselected", "Also restores 4 dead letters that you did not select")
		b.seeIn(".unselected", "account_closed")
		b.review("payments-plan")
		b.click("Only the selected jobs")
		b.find("button", "", "Retry 396 jobs")

		b.visit("/")
		b.click("account_closed 4")
		b.click("By cause")
		b.clickInRow("account_closed", "Dismiss") // the row stands for the variant, not for its whole cause
		b.fill("Reason", "the accounts are closed")
		b.review("payments-dismiss")
		b.click("Dismiss 4 dead letters")
		b.click("Clear")
		b.clickInRow("bank_offline", "Retry")
		b.seeIn(".plan-headline", "396 jobs")
		b.seeCount(".unselected", 0)
		b.retry("396 jobs")
	})
	b.solve("order.charge", func() {
		b.click("Review causes")
		b.clickInRow("order.charge", "Retry")
		b.retry("135 jobs")
	})
	b.solve("KeyError: 'test'", func() {
		b.click("KeyError")
		b.seeIn(".traits", "tag v42")
		b.seeIn(".traits", `"eu" (40)`)
		b.review("payments-cause")
		b.click(`target = "test"`)
		b.click("Edit all matching")
		b.fill("Field", "target")
		b.fill("New value", "eu")
		b.click("Save 40 dead letters")
		b.click("Clear")
		b.click("Retry all")
		b.retry("40 jobs")
	})
	b.solve("receipt.mail", func() {
		b.clickInRow("receipt.mail", "Move")
		b.fill("To kind", "receipt.send")
		b.review("payments-move")
		b.click("Move 4 jobs")
		b.seeIn(".page-header", "Done")
	})
	b.solve("tax-office", func() {
		b.seeIn(".findings", "load test")
		b.clickInRow("tax-office", "Change limit")
		b.fill("Rate", "500/s")
		b.fill("Burst", "")
		b.click("Save")
	})

	o.awaitRows(t, "jobs", 0)
	b.visit("/")
	b.see("Nothing needs attention")
	o.assertRan(t, "payout.send", 400, func(n int) bool { return !accountClosed(n) })
	o.assertRan(t, "ledger.post", 120, func(n int) bool { return n%3 == 0 })
	o.assertRan(t, "order.void", 45, everyItem)
	o.assertRan(t, "receipt.send", 4, everyItem)
	b.visit("/dead-letters?tab=dismissed")
	b.seeCount("tbody tr", 4)
	b.see("the accounts are closed")
	b.review("payments-dismissed")
	b.click("Export")
	assert.Len(t, b.download("*.jsonl"), 4)
}
