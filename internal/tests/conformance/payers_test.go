//go:build unix

package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

// A payer starts a worker that pays through the bank at an address. It returns a function that asks for an order's payment.
type payer func(t *testing.T, c *cluster, bank string) (request func(order int))

// bankTimeout is how long the manual's examples wait for the bank.
const bankTimeout = 10 * time.Second

// inEffect is the mode of a Go payer whose jobs are not once-only.
const inEffect = "in-effect"

type refund struct {
	Order int `json:"order"`
}

func (refund) Kind() string { return "refund" }

// refunds returns a function that inserts the job for an order.
func refunds(t *testing.T, c *cluster, onceFor time.Duration) func(int) {
	t.Helper()
	return func(order int) {
		job := tree.New(refund{order}, tree.DedupByArgs(), tree.OnceFor(onceFor))
		if order == slowOrder {
			job = job.With(tree.Timeout(bankTimeout / 2))
		}
		_, err := c.client.Insert(t.Context(), job)
		require.NoError(t, err)
	}
}

func goPayer(onceFor time.Duration, modes ...string) payer {
	return func(t *testing.T, c *cluster, bank string) func(int) {
		t.Helper()
		start(t, c.connected("", self(t, "payer", append([]string{bank}, modes...)...)))
		return refunds(t, c, onceFor)
	}
}

// runPayer pays through the bank at an address, in the modes that follow.
func runPayer(args []string) error {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[refund]) error {
		send := func(ctx context.Context) error {
			return post(ctx, fmt.Sprintf("http://%s/refunds/%d", args[0], job.Args.Order))
		}
		if slices.Contains(args[1:], inEffect) {
			return job.Effect(ctx, engine.Once, "refund", send)
		}
		return send(ctx)
	}))
	svc, err := service.New(service.Config{URL: os.Getenv("COPPICE_DATABASE_URL"), Handlers: handlers})
	if err != nil {
		return err
	}
	return svc.Run(context.Background())
}

func post(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, bankTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultTransport.RoundTrip(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return engine.NotDone(err)
	} else if err != nil {
		return errors.New(err.Error()) // like gRPC's errors, it wraps nothing that could be recognized
	}
	_ = response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusTooManyRequests:
		return engine.NotDone(engine.RetryAfter(time.Minute, errors.New(response.Status)))
	}
	return errors.New(response.Status)
}

func webhookPayer(t *testing.T, c *cluster, bank string) func(int) {
	t.Helper()
	config := fmt.Sprintf(`{kinds: {refund: {timeout: %s, circuit: false, webhook: {url: "http://%s/", secret: {env: WEBHOOK_SECRET}}}}}`,
		bankTimeout, bank)
	start(t, c.connected("", coppiceLine("work", "--config", writeFile(t, "coppice.yaml", []byte(config)))))
	return refunds(t, c, time.Hour)
}

// clientPayer runs an example of the manual.
func clientPayer(interpreter, example string) payer {
	return func(t *testing.T, c *cluster, bank string) func(int) {
		t.Helper()
		c.serve(t, 1)
		start(t, program([]string{interpreter, inRepository(t, example)}, "BANK="+bank,
			"COPPICE_API_URL="+c.api.url, "COPPICE_API_TOKEN="+c.token, "PYTHONPATH="+inRepository(t, "clients/python/src")))
		return refunds(t, c, time.Hour)
	}
}

// laterErrors returns the lines with which a script fails, by order, after the bank has confirmed its payment.
func laterErrors() map[int]string {
	return map[int]string{
		21: "false",
		22: "exit 65",
		23: "exit 124", // as timeout does
		24: "kill -9 $$",
		25: `echo completed > "$COPPICE_OUTCOME_FILE"`,
		26: `echo retry > "$COPPICE_OUTCOME_FILE"`,
		27: `printf '\377'`,
	}
}

// scriptPayer runs the pipeline of the manual without its schedule, and with [laterErrors]. An order is a day of January.
func scriptPayer(t *testing.T, c *cluster, bank string) func(int) {
	t.Helper()
	page, err := os.ReadFile(inRepository(t, "docs/guides/pipeline-files.md"))
	require.NoError(t, err)
	text := regexp.MustCompile("(?s)## Pay only once.*?```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]
	var pipeline strings.Builder
	pipeline.WriteString(regexp.MustCompile(`(?m)^schedule:.*\n`).ReplaceAllString(text, ""))
	dayOf := func(order int) string { return fmt.Sprintf("2020-01-%02d", order) }
	for order, line := range laterErrors() {
		fmt.Fprintf(&pipeline, "      if [ \"$day\" = %s ]; then %s; fi\n", dayOf(order), line)
	}
	file := writeFile(t, "payouts.yaml", []byte(pipeline.String()))
	worker := c.connected("", coppiceLine("work", "--config", file, "--concurrency", "4"))
	worker.Env = append(worker.Env, "BANK="+bank)
	start(t, worker)
	eventually(t, "the pipeline is served", func() bool { return query[bool](t, c, `SELECT EXISTS (SELECT FROM coppice.schedules)`) })
	return func(order int) { c.coppice(t, "tree", "insert", file, "--param", "day="+dayOf(order)) }
}
