package api

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"mime"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/util/bounded"
)

// The limits of a body, besides [Config.MaxBodyBytes].
const (
	maxValues         = 50_000    // a heartbeat with 10,000 jobs has 30,000
	maxValuesWithArgs = 1_000_000 // the largest args have half as many
	maxItems          = 10_000    // the largest maxItems of any list
	maxViewerBytes    = 2 << 20
)

const (
	// While others wait for the memory that it has reserved, a body must deliver minProgress bytes in each progressInterval.
	minProgress      = 512 << 10
	progressInterval = time.Second
	// drainTime is how long a refused body may take for each minProgress bytes.
	drainTime = time.Second
	// collectAbove is the reservation from which a request's garbage is collected at once.
	collectAbove = 256 << 20
)

// body receives a request's body within its limits and the server's memory. An authenticator may read it first.
type body struct {
	server  *server
	op      operation
	request *http.Request
	header  http.Header // of the response
	control *http.ResponseController
	source  io.Reader
	limits  bounded.Limits

	read              atomic.Int64
	stopWatching      func()
	received, decoded reservation
	data              []byte // valid JSON, once it is buffered
}

func (s *server) newBody(w http.ResponseWriter, r *http.Request, op operation) *body {
	b := &body{
		server: s, op: op, request: r, header: w.Header(), control: http.NewResponseController(w), source: http.NoBody,
		limits: bounded.Limits{Bytes: s.config.MaxBodyBytes, Values: maxValues, Depth: treedoc.MaxNesting}, stopWatching: func() {},
	}
	switch {
	case op.OwnValidation: // args are not decoded, and jobs are counted by their parser
		b.limits.Values = 0
	case op.HasArgs:
		b.limits.Values = maxValuesWithArgs
	case op.Roles&readers == readers:
		b.limits.Bytes = min(b.limits.Bytes, maxViewerBytes)
	}
	b.allowResponse()
	if r.Body != nil && r.Body != http.NoBody {
		b.source = http.MaxBytesReader(w, r.Body, s.config.MaxBodyBytes)
		_ = b.control.SetReadDeadline(time.Now().Add(s.config.Timeout))
	}
	return b
}

// allowResponse sets the deadline of the response, in which a wait for memory does not count.
func (b *body) allowResponse() {
	_ = b.control.SetWriteDeadline(time.Now().Add(3 * b.server.config.Timeout)) // not every ResponseWriter has deadlines
}

// Read reserves memory for the whole body once its beginning has arrived.
func (b *body) Read(p []byte) (n int, err error) {
	size, limit := b.request.ContentLength, b.server.config.MaxBodyBytes
	if size > limit {
		return 0, &http.MaxBytesError{Limit: limit}
	}
	if b.read.Load() > unreserved && b.received.from == nil {
		if size < b.read.Load() { // unknown, or from before a middleware decompressed the body
			size = limit
		}
		if b.received, err = b.reserve(b.server.memory.received, size); err != nil {
			return 0, err
		}
		_ = b.control.SetReadDeadline(time.Now().Add(b.server.config.Timeout))
		b.watch(b.received.from)
	}
	n, err = b.source.Read(p)
	b.read.Add(int64(n))
	if err != nil {
		b.stopWatching()
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = problemSlowRequest.errorf("the body did not arrive in time")
	}
	return n, err
}

// Close implements [io.Closer]. The server closes the source.
func (*body) Close() error { return nil }

func (b *body) reserve(from budget, n int64) (reservation, error) {
	_ = b.control.SetReadDeadline(time.Time{}) // an expired deadline would cancel the request
	if n <= unreserved {
		return reservation{}, nil
	}
	defer b.allowResponse()
	ctx, cancel := context.WithTimeout(b.request.Context(), b.server.config.Timeout)
	defer cancel()
	r, err := from.reserve(ctx, b.op.Roles, n)
	if err != nil {
		b.header.Set("Retry-After", "5")
		_ = b.control.SetReadDeadline(time.Now().Add(drainTime))
		return r, problemTooMany.errorf("other large requests are using the server's memory; nothing was done, so try again")
	}
	return r, nil
}

// watch ends an upload that is slow while others wait for its memory.
func (b *body) watch(from *allowance) {
	stop := make(chan struct{})
	b.stopWatching = sync.OnceFunc(func() { stop <- struct{}{} })
	go func() {
		for {
			before := b.read.Load()
			select {
			case <-stop:
				return
			case <-time.After(progressInterval):
			}
			if b.read.Load()-before < minProgress && from.waiting.Load() > 0 {
				_ = b.control.SetReadDeadline(time.Now())
			}
		}
	}()
}

// buffer reads the body of r, waits for the memory to handle it, and replaces it with a valid copy.
func (b *body) buffer(r *http.Request) (err error) {
	source, limits := bufio.NewReaderSize(r.Body, 16), b.limits
	start, err := source.Peek(2)
	if slices.Contains(start, 0xff) { // the mark of UTF-16, whose values are counted once it is converted
		limits = bounded.Limits{Bytes: limits.Bytes}
	}
	if err == nil || errors.Is(err, io.EOF) {
		b.data, err = bounded.ReadAll(source, limits)
	}
	if err != nil {
		return b.refuse(err)
	}
	if len(b.data) > 0 && !hasJSON(r) {
		return problemMediaType.errorf("send the body with Content-Type: application/json")
	}
	b.received.keep(int64(len(b.data)))
	if b.decoded, err = b.reserve(b.server.memory.decoded, b.cost()); err != nil {
		return err
	}
	b.received.keep(0)
	if len(b.data) == 0 { // for actions whose fields are all optional
		b.data = []byte("{}")
	} else if !utf8.Valid(b.data) || !json.Valid(b.data) { // it may be a file with a byte order mark
		if b.data, err = input.ReadJSON(bytes.NewReader(b.data), 2*len(b.data)); err != nil {
			return problemMalformed.errorf("body: %v", err)
		}
		if err := bounded.Check(b.data, bounded.Limits{Values: b.limits.Values}); err != nil {
			return b.refuse(err)
		}
	}
	r.Header = r.Header.Clone()
	r.Header.Set("Content-Type", "application/json")
	r.Body = io.NopCloser(bytes.NewReader(b.data))
	if b.op.OwnValidation {
		return nil
	}
	return checkFields(b.data, "body")
}

func hasJSON(r *http.Request) bool {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return mediaType == "application/json"
}

// cost estimates the memory for handling the body. Any object may be a job, and every value follows a comma or a bracket.
func (b *body) cost() int64 {
	count := func(c byte) int64 { return int64(bytes.Count(b.data, []byte{c})) }
	cost := costPerByte * int64(len(b.data))
	if b.op.OwnValidation {
		return cost + costPerJob*count('{')
	}
	return cost + costPerValue*min(count(',')+count('{')+count('['), b.limits.Values)
}

// refuse discards the body after an error in reading it, and returns the problem.
func (b *body) refuse(err error) error {
	b.release()
	p, isProblem := errors.AsType[*problem](err)
	if isProblem && p.Status == http.StatusRequestTimeout {
		return p
	}
	b.drain()
	switch exceeded, ok := errors.AsType[*bounded.Error](err); {
	case isProblem, isType[*http.MaxBytesError](err):
		return err
	case !ok:
		return problemMalformed.errorf("cannot read the body: %v", err)
	case exceeded.Unit == bounded.Bytes:
		return &http.MaxBytesError{Limit: exceeded.Max}
	case exceeded.Unit == bounded.Values:
		return invalidAt("body", fmt.Errorf("%w; a list may have at most %d items, so use a filter or several requests", err, maxItems))
	case b.op.OwnValidation:
		return invalidAt("body", treedoc.TooDeep(err))
	}
	return invalidAt("body", err)
}

// drain discards the rest of the body, unless it stalls. Many clients see no response unless they could send it all.
func (b *body) drain() {
	for b.control.SetReadDeadline(time.Now().Add(drainTime)) == nil {
		if _, err := io.CopyN(io.Discard, b.source, minProgress); err != nil {
			return
		}
	}
}

// handled gives back the memory that sending the response does not need, since the client may be slow to read it.
func (b *body) handled() { b.keep(b.decoded.bytes / 4) }

// release gives back all memory.
func (b *body) release() {
	b.stopWatching()
	b.keep(0)
}

func (b *body) keep(n int64) {
	b.data = nil
	b.collect()
	b.received.keep(0)
	b.decoded.keep(n)
}

// collect frees the garbage of a large request, which the collector would notice only after the next large allocation.
func (b *body) collect() {
	if b.decoded.bytes > collectAbove {
		debug.FreeOSMemory()
	}
}

// validatedDepth is how many levels of a body huma validates. Only args and the jobs of a schedule go deeper, and their
// handlers check them.
const validatedDepth = 8

// unmarshalBody decodes a body for huma. That validates an untyped copy first, goes on after maxItems, and keeps every error
// with its whole path, so the copy is cut short.
func unmarshalBody(data []byte, into any) error {
	err := json.Unmarshal(data, into)
	untyped, ok := into.(*any)
	if !ok {
		return err
	}
	if isType[*json.UnmarshalTypeError](err) { // a number such as 1e309, which args and payloads may have
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.UseNumber()
		*untyped = nil
		err = decoder.Decode(untyped)
	}
	*untyped = cutLists(*untyped, validatedDepth)
	return err
}

func cutLists(value any, levels int) any {
	switch v := value.(type) {
	case json.Number:
		n, _ := v.Float64() // infinite if it is out of range
		return max(-math.MaxFloat64, min(n, math.MaxFloat64))
	case []any:
		if levels <= 0 {
			return []any{}
		}
		v = v[:min(len(v), maxItems+1)]
		for i := range v {
			v[i] = cutLists(v[i], levels-1)
		}
		return v
	case map[string]any:
		for name := range v {
			v[name] = cutLists(v[name], levels-1)
		}
	}
	return value
}

// checkFields rejects a repeated field in a body or its filter, and a null in an action's selection, dry_run or args. huma
// keeps the last of repeated fields and takes a null for an absent one, so either could change the selection or turn a
// dry run into a real one.
func checkFields(object []byte, at string) error {
	if name := input.RepeatedKey(object); name != "" {
		return invalidAt(at+"."+name, errors.New("given more than once"))
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(object, &fields) // huma rejects other types
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		known := strings.ToLower(name) // as huma matches names
		if at == "body" && !slices.Contains([]string{"ids", "filter", "as_of", "max_matched", "dry_run", "args", "reject"}, known) {
			continue
		}
		if string(fields[name]) == "null" {
			return invalidAt(at+"."+name, errors.New("must not be null; omit the field instead"))
		}
		if at == "body" && known == "filter" {
			if err := checkFields(fields[name], "body.filter"); err != nil {
				return err
			}
		}
	}
	return nil
}
