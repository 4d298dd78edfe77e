package work

import (
	"maps"
	"regexp"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/tree"
)

// The keys of a trace context in a job's metadata, as package telemetry writes them.
const (
	metaTraceParent = "traceparent"
	metaTraceState  = "tracestate"
)

// The state is limited to the 512 characters that the standard asks to be passed on, because every job gets a copy.
var (
	validTraceParent = regexp.MustCompile(`^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)
	validTraceState  = regexp.MustCompile(`^[\t -~]{1,512}$`)
)

// Trace is a W3C trace context.
type Trace struct{ Parent, State string }

func traceOf(storedMeta []byte) Trace {
	if len(storedMeta) == 0 {
		return Trace{}
	}
	meta := jobsql.HandlerMeta(storedMeta)
	return Trace{meta[metaTraceParent], meta[metaTraceState]}
}

// AddTo gives the context, if it is valid, to every job that has none of its own.
func (t Trace) AddTo(plan *tree.Plan) {
	if !validTraceParent.MatchString(t.Parent) {
		return
	}
	shared := map[string]string{metaTraceParent: t.Parent}
	if validTraceState.MatchString(t.State) {
		shared[metaTraceState] = t.State
	}
	add := func(s *tree.Spec) {
		switch {
		case len(s.Meta) == 0:
			s.Meta = shared // options never change a map
		case s.Meta[metaTraceParent] == "" && s.Meta[metaTraceState] == "":
			s.Meta = maps.Clone(s.Meta)
			maps.Copy(s.Meta, shared)
		}
	}
	for i := range plan.Specs {
		_ = plan.Apply(i, add) // a job whose metadata is full is inserted without the context
	}
}
