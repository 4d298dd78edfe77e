package telemetry

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/base/probe"
	"github.com/coppicehq/coppice/internal/store/live/attempt"
	"github.com/coppicehq/coppice/tree"
)

// The attributes of spans for which there is no convention.
const (
	keySchema  = attribute.Key("coppice.schema")
	keyKind    = attribute.Key("coppice.job.kind")
	keyAttempt = attribute.Key("coppice.job.attempt")
	keyRound   = attribute.Key("coppice.job.round")
	keyParent  = attribute.Key("coppice.job.parent_id")
	keyCause   = attribute.Key("coppice.link.cause")
)

const (
	maxStatusBytes   = 1024                   // of an error in a span
	childLinkTimeout = 500 * time.Millisecond // how long a finalizer may wait for its link
)

// tracer makes a span for each insert and each attempt. An attempt begins a trace of its own and links to the insert, so
// no trace grows with the size of a tree.
type tracer struct {
	db          *pgdb.DB
	config      Config
	otel        trace.Tracer
	placeholder trace.TracerProvider // the global provider, if it was not set at first; it forwards to the one set later
	byQueue     sync.Map             // of *spanStart, for the queues that workers serve
}

// spanStart is what the attempts in one queue have in common.
type spanStart struct {
	name    string
	options []trace.SpanStartOption
}

func newTracer(db *pgdb.DB, config Config) *tracer {
	t, provider := &tracer{db: db, config: config}, config.TracerProvider
	if provider == nil {
		provider = otel.GetTracerProvider()
		// The package has no function that says whether a provider is set. If this type is renamed, attempts only cost more.
		if fmt.Sprintf("%T", provider) == "*global.tracerProvider" {
			t.placeholder = provider
		}
	}
	t.otel = provider.Tracer(scope, trace.WithSchemaURL(schemaURL))
	return t
}

// unset reports whether spans go to the global provider, and the program has not set one yet.
func (t *tracer) unset() bool {
	return t.placeholder != nil && otel.GetTracerProvider() == t.placeholder
}

func (t *tracer) attributes(operation, queue string) []attribute.KeyValue {
	return append(messaging(operation, queue), keyOperationType.String(operation), keySchema.String(t.db.Schema()))
}

// sendKey is the context key of an insert's span. Other hooks may start spans of their own.
type sendKey struct{ *tracer }

func (t *tracer) beforeInsert(ctx context.Context, in *engine.Insertion) (context.Context, error) {
	var queue, kind string // if all jobs have the same
	for i, job := range in.Jobs() {
		if i == 0 {
			queue, kind = job.Queue, job.Kind
		}
		if job.Queue != queue {
			queue = ""
		}
		if job.Kind != kind {
			kind = ""
		}
	}
	name, attrs := operationSend, t.attributes(operationSend, queue)
	if queue != "" {
		name += " " + queue
	}
	if kind != "" {
		attrs = append(attrs, keyKind.String(kind))
	}
	if in.Len() != 1 {
		attrs = append(attrs, keyBatchCount.Int(in.Len()))
	}
	if in.ParentID != 0 {
		attrs = append(attrs, keyParent.String(formatID(in.ParentID)))
	}
	ctx, span := t.otel.Start(ctx, name, trace.WithSpanKind(trace.SpanKindProducer), trace.WithAttributes(attrs...))
	t.inject(ctx, in)
	return context.WithValue(ctx, sendKey{t}, span), nil
}

// inject adds the trace context to the metadata of every job that has none of its own.
func (t *tracer) inject(ctx context.Context, in *engine.Insertion) {
	carrier := propagation.MapCarrier{}
	if t.config.Propagator.Inject(ctx, carrier); len(carrier) == 0 {
		return
	}
	add := func(s *tree.Spec) {
		if len(s.Meta) == 0 {
			s.Meta = carrier // options never change a map, so a million jobs can share one
			return
		}
		for key := range carrier {
			if _, ok := s.Meta[key]; ok {
				return
			}
		}
		s.Meta = maps.Clone(s.Meta)
		maps.Copy(s.Meta, carrier)
	}
	for i := range in.Len() {
		_ = in.Apply(i, add) // a job whose metadata is full is inserted without the context
	}
}

func (t *tracer) afterInsert(ctx context.Context, in *engine.Insertion, result engine.InsertResult) {
	span, ok := ctx.Value(sendKey{t}).(trace.Span)
	if !ok { // an earlier hook refused the insert
		return
	}
	if result.Err != nil {
		queues := map[string]bool{}
		for _, job := range in.Jobs() {
			queues[job.Queue] = true
		}
		text := fmt.Sprint(result.Err) // fmt recovers if the Error method panics
		fail(span, insertErrorType(result.Err), t.shown(span, text, t.db, result.Began.Add(result.Took), slices.Collect(maps.Keys(queues))...))
	}
	if len(result.Receipts) == 1 {
		id := formatID(result.Receipts[0].ID)
		span.SetAttributes(keyMessageID.String(id), keyConversation.String(id))
	}
	span.End(trace.WithTimestamp(result.Began.Add(result.Took)))
}

func (t *tracer) middleware(next engine.Next) engine.Next {
	return func(ctx context.Context, job *engine.JobInfo) error {
		meta := job.Meta()
		if meta == nil && t.unset() { // even a span that is discarded would slow down short jobs
			return next(ctx, job)
		}
		start := t.startOf(job.Queue)
		options := start.options
		var inserted trace.SpanContext
		if meta != nil {
			ctx, inserted = t.extract(ctx, meta)
		}
		if inserted.IsValid() {
			options = append(slices.Clip(options), trace.WithLinks(link(inserted, "insert")))
		}
		ctx, span := t.otel.Start(ctx, start.name, options...)
		if !span.IsRecording() {
			return next(ctx, job)
		}
		t.describe(ctx, span, job, inserted)
		defer t.endWithOutcome(span, job)
		return next(ctx, job)
	}
}

// endWithOutcome ends a span as of now, once its status is known. What the handler returned does not decide that: it may
// have completed its job in a transaction, and its result or children may be refused.
func (t *tracer) endWithOutcome(span trace.Span, job *engine.JobInfo) {
	returned, watchers := time.Now(), probe.WatchersOf(job)
	db := pgdb.Of(job.Client().Store()) // of its node
	*watchers = append(*watchers, func(a probe.Attempt, errorText string) {
		failWith := func(errorType string) { fail(span, errorType, t.shown(span, errorText, db, returned, a.Queue)) }
		switch {
		case a.Status == string(engine.StatusLost):
			failWith(a.Status)
		case a.Failure != "":
			failWith(string(a.Failure))
		case a.Status == string(engine.StatusDead):
			failWith(string(a.Reason))
		}
		span.End(trace.WithTimestamp(returned))
	})
}

func (t *tracer) startOf(queue string) *spanStart {
	start, ok := t.byQueue.Load(queue)
	if !ok {
		start, _ = t.byQueue.LoadOrStore(queue, &spanStart{operationProcess + " " + queue, []trace.SpanStartOption{
			trace.WithSpanKind(trace.SpanKindConsumer),
			trace.WithAttributes(t.attributes(operationProcess, queue)...),
		}})
	}
	return start.(*spanStart)
}

// extract returns the span that metadata names, and a context with whatever else the propagator finds, such as baggage.
func (t *tracer) extract(ctx context.Context, meta map[string]string) (context.Context, trace.SpanContext) {
	ctx = t.config.Propagator.Extract(ctx, propagation.MapCarrier(meta))
	return trace.ContextWithSpanContext(ctx, trace.SpanContext{}), trace.SpanContextFromContext(ctx)
}

// describe adds what is worth computing only for a span that is recorded.
func (t *tracer) describe(ctx context.Context, span trace.Span, job *engine.JobInfo, inserted trace.SpanContext) {
	span.SetAttributes(keyMessageID.String(formatID(job.ID)), keyConversation.String(formatID(job.RootID)),
		keyKind.String(job.Kind), keyAttempt.Int(job.Attempt), keyRound.Int(job.Round))
	if job.ParentID != 0 {
		span.SetAttributes(keyParent.String(formatID(job.ParentID)))
	}
	if job.Round == 0 {
		return
	}
	// A finalizer also runs because of the fan-out or stream that added its children. Only their metadata names that.
	ctx, cancel := context.WithTimeout(ctx, childLinkTimeout)
	defer cancel()
	var meta map[string]string
	db := pgdb.Of(job.Client().Store()) // of its node
	if text, err := attempt.LastChildMeta(ctx, db, job.RootID, job.ID); err != nil || json.Unmarshal(text, &meta) != nil {
		return
	}
	if _, added := t.extract(context.Background(), meta); added.IsValid() && !added.Equal(inserted) {
		span.AddLink(link(added, "children"))
	}
}

// shown returns the text of an error in some queues if a span may have it, and otherwise "".
func (t *tracer) shown(span trace.Span, text string, db *pgdb.DB, failedAt time.Time, queues ...string) string {
	if text == "" || t.config.OmitErrorText || !span.IsRecording() || !mayShowErrors(db, failedAt, queues...) {
		return ""
	}
	return text
}

// fail marks a span as failed.
func fail(span trace.Span, errorType, text string) {
	span.SetAttributes(keyErrorType.String(errorType))
	span.SetStatus(codes.Error, tree.CleanText(text, maxStatusBytes))
}

func link(to trace.SpanContext, cause string) trace.Link {
	return trace.Link{SpanContext: to, Attributes: []attribute.KeyValue{keyCause.String(cause)}}
}

func formatID(id tree.ID) string { return strconv.FormatInt(int64(id), 10) }
