package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"

	"github.com/coppicehq/coppice/admin/api/internal/work"
	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/operator/ops"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/live/remote"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// problemType is the last part of a problem's type URI. Clients rely on the types, so none is ever renamed.
type problemType string

const (
	problemMalformed       problemType = "malformed-request"
	problemUnauthenticated problemType = "unauthenticated"
	problemForbidden       problemType = "forbidden"
	problemCrossOrigin     problemType = "cross-origin"
	problemScope           problemType = "outside-queues"
	problemHidden          problemType = "hidden-queue"
	problemNoRoute         problemType = "no-such-route"
	problemNotFound        problemType = "not-found"
	problemNotDead         problemType = "not-a-dead-letter"
	problemMethod          problemType = "method-not-allowed"
	problemSlowRequest     problemType = "request-timeout"
	problemNotLive         problemType = "job-not-live"
	problemNotRunning      problemType = "job-not-running"
	problemRunning         problemType = "job-running"
	problemNotOpen         problemType = "job-not-open"
	problemHasChildren     problemType = "job-has-children"
	problemUnknownSignal   problemType = "unknown-signal"
	problemSignalRefused   problemType = "signal-refused"
	problemRerunRefused    problemType = "rerun-refused"
	problemStrict          problemType = "strict"
	problemStopped         problemType = "stopped"
	problemMoveRefused     problemType = "move-refused"
	problemIncomplete      problemType = "incomplete-results"
	problemDuplicate       problemType = "duplicate-job"
	problemFloor           problemType = "below-retention-floor"
	problemLocked          problemType = "locked"
	problemConflict        problemType = "conflict"
	problemEditConflict    problemType = "edit-conflict"
	problemUnconfirmed     problemType = "unconfirmed-purge"
	problemEncrypted       problemType = "encrypted-job"
	problemKeyInUse        problemType = "idempotency-key-in-use"
	problemGrown           problemType = "too-many-matches"
	problemPlanChanged     problemType = "plan-changed"
	problemScheduleExists  problemType = "schedule-exists"
	problemScheduleState   problemType = "wrong-schedule-state"
	problemStaleClaim      problemType = "stale-claim"
	problemLeaseExpired    problemType = "lease-expired"
	problemWorkerGone      problemType = "worker-gone"
	problemShuttingDown    problemType = "shutting-down"
	problemTooLarge        problemType = "body-too-large"
	problemMediaType       problemType = "unsupported-media-type"
	problemInvalid         problemType = "invalid-request"
	problemBadFilter       problemType = "invalid-filter"
	problemEmptyFilter     problemType = "empty-filter"
	problemBadCursor       problemType = "invalid-cursor"
	problemInvalidJob      problemType = "invalid-job"
	problemKeyReused       problemType = "idempotency-key-reused"
	problemRejected        problemType = "rejected-by-database"
	problemTooMany         problemType = "too-many-requests"
	problemInternal        problemType = "internal-error"
	problemUnavailable     problemType = "database-unavailable"
	problemTimeout         problemType = "timeout"
)

// problemStatuses returns the HTTP status of every type.
func problemStatuses() map[problemType]int {
	return map[problemType]int{
		problemMalformed: 400, problemUnauthenticated: 401,
		problemForbidden: 403, problemCrossOrigin: 403, problemScope: 403, problemHidden: 403,
		problemNoRoute: 404, problemNotFound: 404, problemNotDead: 404, problemMethod: 405, problemSlowRequest: 408,
		problemNotLive: 409, problemNotRunning: 409, problemRunning: 409, problemNotOpen: 409, problemHasChildren: 409, problemDuplicate: 409,
		problemFloor: 409, problemLocked: 409, problemConflict: 409, problemKeyInUse: 409, problemGrown: 409,
		problemEncrypted: 409, problemPlanChanged: 409, problemTooLarge: 413, problemMediaType: 415,
		problemScheduleExists: 409, problemScheduleState: 409, problemStrict: 409, problemEditConflict: 409, problemUnconfirmed: 409,
		problemStopped:    409,
		problemStaleClaim: 409, problemLeaseExpired: 409, problemWorkerGone: 410, problemShuttingDown: 503,
		problemUnknownSignal: 404, problemSignalRefused: 409, problemRerunRefused: 409, problemMoveRefused: 409, problemIncomplete: 409,
		problemInvalid: 422, problemBadFilter: 422, problemEmptyFilter: 422, problemBadCursor: 422, problemInvalidJob: 422,
		problemKeyReused: 422, problemRejected: 422, problemTooMany: 429,
		problemInternal: 500, problemUnavailable: 503, problemTimeout: 503,
	}
}

const (
	problemPrefix      = "urn:coppice:problem:"
	problemContentType = "application/problem+json"
	maxDetailBytes     = 2_000
	maxFieldErrors     = 20
)

// problem is an error in the format of RFC 9457.
type problem struct {
	Type   string       `json:"type" format:"uri" doc:"Identifies the kind of problem. Types never change their meaning."`
	Title  string       `json:"title" doc:"The type in words."`
	Status int          `json:"status" doc:"The HTTP status."`
	Detail string       `json:"detail" doc:"What went wrong, for people. Its wording may change."`
	Errors []fieldError `json:"errors,omitempty" doc:"The invalid parts of the request."`

	Applied int `json:"applied,omitempty" doc:"The jobs that an action changed before it failed. They stay changed."`

	Outcomes []view.SettledJob `json:"outcomes,omitempty" doc:"Of a settle whose claims are all stale."`

	Findings []tree.Finding `json:"findings,omitempty" doc:"Those that made a strict request fail."`
}

// fieldError is one invalid part of a request.
type fieldError struct {
	Location string `json:"location" doc:"Such as query.after or body.children[2].kind."`
	Message  string `json:"message"`
	Line     int    `json:"line,omitempty" doc:"The line of the body, from 1, for an error in the definition of a job."`
}

// errorf returns a problem of this type.
func (t problemType) errorf(format string, args ...any) *problem {
	return &problem{
		Type: problemPrefix + string(t), Title: strings.ToUpper(string(t[:1])) + strings.ReplaceAll(string(t[1:]), "-", " "),
		Status: problemStatuses()[t], Detail: clipDetail(fmt.Sprintf(format, args...)),
	}
}

// at returns a problem of this type about one part of the request.
func (t problemType) at(location, message string) *problem {
	p := t.errorf("%s: %s", location, clipDetail(message))
	p.Errors = []fieldError{{Location: clipDetail(location), Message: clipDetail(message)}}
	return p
}

// locate adds the field of the body that an error names, if it does.
func (p *problem) locate(err error) *problem {
	if about, ok := errors.AsType[*validate.AboutError](err); ok {
		p.Errors = []fieldError{{Location: "body." + about.Field, Message: clipDetail(about.Error())}}
	}
	return p
}

func clipDetail(text string) string {
	return tree.CleanText(strings.TrimPrefix(text, "coppice: "), maxDetailBytes)
}

func (p *problem) Error() string { return p.Detail }

// GetStatus implements [huma.StatusError].
func (p *problem) GetStatus() int { return p.Status }

// ContentType implements [huma.ContentTypeFilter].
func (*problem) ContentType(string) string { return problemContentType }

func (p *problem) write(w http.ResponseWriter) {
	if p.Status == http.StatusUnauthorized && w.Header().Get("WWW-Authenticate") == "" {
		w.Header().Set("WWW-Authenticate", `Bearer realm="coppice"`)
	}
	w.Header().Set("Content-Type", problemContentType)
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // the client has gone
}

// invalid marks an error as the fault of the request. It returns nil for nil.
func invalid(err error) error {
	if err == nil {
		return nil
	}
	return problemInvalid.errorf("%v", err).locate(err)
}

// invalidAt is invalid for one part of the request, such as "query.after" or "body.rate".
func invalidAt(location string, err error) error {
	if err == nil {
		return nil
	}
	return problemInvalid.at(location, err.Error())
}

// bodyProblem locates an error about one field of the body.
func bodyProblem(err error) error {
	if field, ok := errors.AsType[*input.FieldError](err); ok {
		return invalidAt("body."+strings.ReplaceAll(field.Field, "-", "_"), field.Err)
	}
	return err
}

// problemFor converts a handler's error. An unexpected error is logged, and its text is withheld from the client.
func (s *server) problemFor(ctx context.Context, op operation, err error) *problem {
	if uneven, ok := errors.AsType[*ops.UnevenError](err); ok {
		p := s.problemFor(ctx, op, uneven.Unwrap())
		p.Detail += "; " + uneven.Nodes
		return p
	}
	if partial, ok := errors.AsType[*ops.PartialError](err); ok {
		p := s.problemFor(ctx, op, partial.Unwrap())
		p.Applied, p.Detail = partial.Applied, partial.Done+" before this error: "+p.Detail
		return p
	}
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if strict, ok := errors.AsType[*tree.StrictError](err); ok {
		p := problemStrict.errorf("%v", strict)
		p.Findings = strict.Findings
		return p
	}
	if stop, ok := errors.AsType[*tree.StopError](err); ok {
		p := problemStopped.errorf("%v", stop)
		p.Findings = stop.Findings
		return p
	}
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return problemTooLarge.errorf("the body is larger than %d bytes", tooLarge.Limit)
	}
	if parent, ok := errors.AsType[*storetype.HasChildrenError](err); ok {
		return problemHasChildren.errorf(`job %d has live children; set "below": true to include its descendants`, parent.ID)
	}
	if isType[*ops.PlaintextError](err) {
		return problemEncrypted.errorf("%v; give the server the keys, in COPPICE_ENCRYPTION_KEYS or as the codec of its store", err)
	}
	if hidden, ok := errors.AsType[*jobsql.HiddenError](err); ok {
		return problemHidden.errorf("%v; leave that queue out, or export it with the coppice command and --reveal", hidden)
	}
	if t := libraryProblem(err); t != "" {
		return t.errorf("%v", pgdb.ExplainEncoding(err)).locate(err)
	}
	switch {
	case isType[*cluster.DownError](err):
		return problemUnavailable.errorf("%v", err)
	case isType[*ops.ParentsError](err):
		return problemHasChildren.errorf(`%v; set "below": true to include descendants`, err)
	case errors.Is(err, dlq.ErrAll), errors.Is(err, store.ErrAllJobs):
		return problemEmptyFilter.errorf(`the filter is empty; set "all": true to select everything`)
	case ctx.Err() != nil, errors.Is(err, context.DeadlineExceeded), pgdb.IsStatementCancelled(err):
		return problemTimeout.errorf("the request did not finish in time; an action may have been applied in part")
	case store.IsBroken(err), pgdb.IsPoolClosed(err), errors.Is(err, pgdb.ErrNoResponse):
		s.databaseFaults.Failed(err, "operation", op.ID)
		return problemUnavailable.errorf("the database is unreachable; an action may or may not have been applied")
	case pgdb.IsForbidden(err):
		s.databaseFaults.Failed(err, "operation", op.ID)
		return problemUnavailable.errorf("the database is read-only, is not migrated, or denies a privilege; see the server's log")
	}
	s.config.Logger.ErrorContext(ctx, "request failed", "operation", op.ID, "error", err)
	return problemInternal.errorf("unexpected error; see the server's log")
}

// libraryProblem returns the type of an error whose text the client may see, or "".
func libraryProblem(err error) problemType {
	notLive, isNotLive := errors.AsType[*store.NotLiveError](err)
	switch {
	case cluster.IsDrained(err):
		return problemUnavailable
	case isType[*ops.InvalidError](err), errors.Is(err, dlq.ErrBadPatch), errors.Is(err, dlq.ErrTooManyToRetry),
		errors.Is(err, work.ErrTooManySteps), errors.Is(err, store.ErrEditRefused):
		return problemInvalid
	case isNotLive && notLive.State != "":
		return problemNotLive
	case isNotLive, errors.Is(err, store.ErrNotFound), errors.Is(err, dlq.ErrNoBulk), errors.Is(err, schedule.ErrNotFound):
		return problemNotFound
	case errors.Is(err, dlq.ErrNotFound):
		return problemNotDead
	case errors.Is(err, store.ErrRerunRefused):
		return problemRerunRefused
	case errors.Is(err, store.ErrIncomplete):
		return problemIncomplete
	case errors.Is(err, work.ErrStale):
		return problemStaleClaim
	case errors.Is(err, work.ErrLeaseExpired):
		return problemLeaseExpired
	case errors.Is(err, remote.ErrGone):
		return problemWorkerGone
	case errors.Is(err, dlq.ErrBadFilter):
		return problemBadFilter
	case errors.Is(err, store.ErrMoveRefused):
		return problemMoveRefused
	case errors.Is(err, dlq.ErrEditConflict):
		return problemEditConflict
	case errors.Is(err, dlq.ErrEncrypted):
		return problemEncrypted
	case errors.Is(err, dlq.ErrTooManyMatches):
		return problemGrown
	case errors.Is(err, store.ErrPlanChanged):
		return problemPlanChanged
	case errors.Is(err, dlq.ErrBadCursor):
		return problemBadCursor
	case errors.Is(err, tree.ErrInvalid):
		return problemInvalidJob
	case errors.Is(err, schedule.ErrInvalid):
		return problemInvalid
	case errors.Is(err, schedule.ErrExists):
		return problemScheduleExists
	case errors.Is(err, schedule.ErrConflict):
		return problemScheduleState
	case isType[*storetype.NotRunningError](err):
		return problemNotRunning
	case errors.Is(err, store.ErrJobRunning):
		return problemRunning
	case isType[*storetype.NotOpenError](err):
		return problemNotOpen
	case isType[*storetype.DuplicateError](err):
		return problemDuplicate
	case isType[*dlqtype.FloorError](err):
		return problemFloor
	case store.IsLockedOut(err):
		return problemLocked
	case errors.Is(err, dlq.ErrNotInStep), errors.Is(err, pgdb.ErrTreeChanged), errors.Is(err, pgdb.ErrCounterMismatch),
		store.IsRetryable(err):
		return problemConflict
	case pgdb.IsRejected(err):
		return problemRejected
	}
	return ""
}

// replaceValidationError gives huma's own errors a type, and drops the parts of the request that they quote.
func replaceValidationError(_ huma.Context, _ string, v any) (any, error) {
	model, ok := v.(*huma.ErrorModel)
	if !ok {
		return v, nil
	}
	t := problemInvalid
	if model.Status == http.StatusBadRequest {
		t = problemMalformed
	}
	p := t.errorf("%s", model.Detail)
	for i, e := range model.Errors[:min(len(model.Errors), maxFieldErrors)] {
		if one := t.at(e.Location, plainWords(e.Message)); i == 0 {
			p = one
		} else {
			p.Errors = append(p.Errors, one.Errors...)
		}
	}
	p.Status = model.Status
	return p, nil
}

// plainWords rewords the messages of huma and of package tree that a person can cause in a form.
func plainWords(message string) string {
	return strings.NewReplacer(
		validation.MsgExpectedMatchExactlyOneSchema, "empty, or of the wrong type", validation.MsgExpectedInteger, "must be a whole number",
		"expected number >= ", "must be at least ", "expected number <= ", "must be at most ",
		"expected number > ", "must be more than ", "expected number < ", "must be less than ",
		"1e+06", human.Count(1_000_000), tree.MaxDuration.String(), human.Duration(tree.MaxDuration),
	).Replace(message)
}

// problemResponse describes the errors of an operation.
func problemResponse(api huma.API) *huma.Response {
	schema := api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[problem](), true, "")
	return &huma.Response{Description: "A problem", Content: map[string]*huma.MediaType{problemContentType: {Schema: schema}}}
}

// isType reports whether err or an error that it wraps has the type E.
func isType[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}
