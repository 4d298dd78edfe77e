package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coppicehq/coppice/cmd/coppice/internal/runner"
	"github.com/coppicehq/coppice/cmd/coppice/internal/runner/secret"
	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/tree"
)

const (
	// outcomeHeader selects another outcome than complete in a 2xx response, or [outcomeNotDone] in any. The body never does.
	outcomeHeader = "Coppice-Outcome"

	// maxRequestTime bounds a request of a job that has no timeout.
	maxRequestTime = time.Hour
	// An error quotes what arrives of the body's first excerptBytes within excerptTime.
	excerptBytes = 1 << 10
	excerptTime  = 2 * time.Second
)

// reply is a 2xx response.
type reply struct {
	status   int
	outcome  string
	delay    time.Duration // Retry-After; 0: none
	media    string        // Content-Type, without parameters
	body     []byte
	tooLarge bool // body is only the start
	opaque   bool // body is still compressed
}

// post sends one request and reads the response. The error tells the engine whether to retry.
func (e *Endpoint) post(ctx context.Context, id string, body []byte) (*reply, error) {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, maxRequestTime, errors.New("a request is limited to an hour if its job has no timeout"))
		defer cancel()
	}
	requestCtx, abort := context.WithCancel(ctx)
	defer abort()
	var connected atomic.Bool
	requestCtx = httptrace.WithClientTrace(requestCtx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := e.newRequest(requestCtx, id, body)
	if err != nil {
		return nil, engine.NotDone(engine.Fatal(e.errorf("%w", err)))
	}
	// Unlike an http.Client, the transport follows no redirects and puts no URL in its errors.
	response, err := e.transport.RoundTrip(request)
	if err != nil && connected.Load() {
		return nil, e.interrupted(ctx, "no response", err)
	}
	if err != nil {
		return nil, engine.NotDone(e.interrupted(ctx, "no response", err))
	}
	defer response.Body.Close() //nolint:errcheck // the outcome is decided by then
	if response.StatusCode/100 != 2 || outcomeOf(response.Header) == outcomeNotDone {
		defer time.AfterFunc(excerptTime, abort).Stop()
		if saysNotDone(response) {
			return nil, engine.NotDone(e.refusal(ctx, response))
		}
		return nil, e.refusal(ctx, response)
	}
	r := &reply{status: response.StatusCode, outcome: outcomeOf(response.Header), delay: retryAfter(response.Header, time.Now())}
	r.media, _ = contentType(response)
	unsupported := func(coding string) bool { return coding != "gzip" && coding != "deflate" }
	if r.outcome != outcomeFanOut && slices.ContainsFunc(codingsOf(response), unsupported) { // the work is done, so keep the bytes
		r.opaque, r.media, response.Header = true, "", nil
	}
	r.body, err = readBody(response, bodyLimit(r.outcome))
	switch {
	case errors.Is(err, errCoding):
		codings := e.quotable(ctx, strings.Join(codingsOf(response), ", "), false)
		return nil, engine.Fatal(e.errorf("the response has Content-Encoding %q, which was not requested; %w", codings, err))
	case errors.As(err, new(*bounded.Error)):
		r.tooLarge, err = true, nil
	case err == nil && looksCut(response, r):
		err = errors.New("it has no Content-Length, and is not complete JSON")
	}
	if err != nil {
		return nil, e.interrupted(ctx, statusText(r.status)+", but the body was cut short", err)
	}
	return r, nil
}

// statusClientClosed is what nginx and its relatives send or log for a request that was abandoned on its way.
const statusClientClosed = 499

// saysNotDone reports whether a failure shows that once-only work did not happen. A 5xx, a 408 or a 499 may come from a proxy that has
// passed the request on, and a redirect may follow the work.
func saysNotDone(response *http.Response) bool {
	status := response.StatusCode
	isRefused := status/100 == 4 && status != http.StatusRequestTimeout && status != statusClientClosed
	return isRefused || slices.Contains([]string{outcomeNotDone, outcomeSkip, outcomeSnooze}, outcomeOf(response.Header))
}

func outcomeOf(header http.Header) string {
	return strings.NewReplacer("-", "_", " ", "").Replace(strings.ToLower(strings.Join(header.Values(outcomeHeader), ",")))
}

// result returns the body as a job's result.
func (r *reply) result() (json.RawMessage, error) {
	if r.tooLarge {
		return nil, runner.BadResult(fmt.Errorf("the response is larger than %s, and a result is limited to %s; "+
			"store it elsewhere and return its name", human.Bytes(runner.MaxOutputBytes), human.Bytes(tree.MaxResultBytes)))
	}
	return runner.Result(r.output())
}

// interrupted returns the error of an exchange that did not finish. It wraps the context's error if that is the reason,
// so that the engine recognizes a shutdown or a cancellation.
func (e *Endpoint) interrupted(ctx context.Context, what string, err error) error {
	switch {
	case ctx.Err() != nil:
		return e.errorf("%s: %w", what, contextError{cause: context.Cause(ctx), err: ctx.Err()})
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return e.errorf("%s: the server closed the connection", what)
	case strings.Contains(err.Error(), `"`): // net/http quotes a malformed response
		return e.errorf("%s: %s", what, e.quotable(ctx, err.Error(), false))
	}
	return e.errorf("%s: %s", what, e.excerpt(ctx, err.Error(), false))
}

// contextError reads as a context's cause, and also matches its error.
type contextError struct{ cause, err error }

func (c contextError) Error() string { return c.cause.Error() }

func (c contextError) Unwrap() []error { return []error{c.cause, c.err} }

// refusal returns the error for a status other than 2xx, or for [outcomeNotDone].
func (e *Endpoint) refusal(ctx context.Context, response *http.Response) error {
	status := response.StatusCode
	text := statusText(status)
	switch status / 100 {
	case 2:
		text += ", but not done"
	case 3:
		text += " (redirects are not followed)"
	}
	if status != http.StatusSwitchingProtocols { // whose body is the bare connection, which no context interrupts
		start, err := readBody(response, excerptBytes)
		if excerpt := e.quotable(ctx, string(start), err != nil); excerpt != "" {
			text += ": " + excerpt
		}
	}
	err := e.errorf("%s", text)
	isRetried := slices.Contains(e.retryStatuses, strconv.Itoa(status)) || slices.Contains(e.retryStatuses, strconv.Itoa(status/100)+"xx")
	if !isRetried && status/100 != 2 {
		return engine.Fatal(err)
	}
	if delay := retryAfter(response.Header, time.Now()); delay > 0 {
		return engine.RetryAfter(min(delay, maxRetryAfter), err)
	}
	return err
}

// maxRetryAfter is long enough for a daily quota. A server that sends a Unix time in place of seconds must not put a job off for years.
const maxRetryAfter = 24 * time.Hour

// quotable returns what an error or a reason may say for a text from the server. See [runner.Quote].
func (e *Endpoint) quotable(ctx context.Context, text string, cut bool) string {
	return runner.Quote(ctx, e.excerpt(ctx, text, cut))
}

// excerpt returns the start of a text as one line without secrets.
func (e *Endpoint) excerpt(ctx context.Context, text string, cut bool) string {
	cut = cut || len(text) > excerptBytes
	secrets := e.private.Join(secret.From(ctx))
	mask := secrets.Mask
	if cut {
		mask = secrets.MaskStart
	}
	text = strings.Join(strings.Fields(mask(clip.String(text, excerptBytes))), " ")
	if cut && text != "" {
		text += " [...]"
	}
	return human.Sanitize(text)
}

func (e *Endpoint) errorf(format string, args ...any) error {
	return fmt.Errorf("webhook %s: %w", e.origin, fmt.Errorf(format, args...))
}

func statusText(status int) string {
	return strings.TrimSpace(strconv.Itoa(status) + " " + http.StatusText(status))
}

// retryAfter returns the delay that a response asks for, or zero if it is missing, invalid or already over. A date is
// compared with the response's own Date, since the server's clock may differ from ours.
func retryAfter(header http.Header, now time.Time) time.Duration {
	text := header.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds > 0 {
		return time.Duration(min(seconds, tree.MaxDuration.Seconds()) * float64(time.Second))
	}
	at, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		now = date
	}
	return min(max(at.Sub(now), 0), tree.MaxDuration)
}
