package engine

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// Paged registers both handlers of a job that walks a large table or a paged API, and gives each item a job of its own.
//
// page gets a cursor, and returns the children of that page and the cursor of the next. The zero value of C stands for both ends: the first
// call gets it, and returning it means that no page follows. C is stored as JSON, so its fields must be exported.
//
//	func(ctx context.Context, job *engine.Job[Campaign], after int64) (children []*tree.Node, next int64, err error) {
//		ids, err := recipientsAfter(ctx, after, 1000)
//		for _, id := range ids {
//			children, next = append(children, tree.New(Mail{id})), id
//		}
//		return children, next, err // without rows, next is 0
//	}
//
// One transaction stores the children and the cursor. If the attempt fails before that, page is called again with the same cursor, so it
// should only read. The next page is read when the children of this one have settled. A page without children does not end the job. It
// uses an attempt only if the cursor is unchanged. A child whose tree.Key an earlier page had is left out.
//
// finalize runs after the last page, also if no page had children. It gets the children of all pages; see [Results].
//
// The job's [tree.Tolerate] counts the dead children of all pages, and its [tree.TolerateRatio] applies to each page. Children cannot have
// [tree.Once], which compares all rows at once; use [tree.OnceFor]. Neither function may fan out or record a checkpoint. The options apply to
// both, and errors are as for [Work].
func Paged[A tree.Args, C, R any](
	reg *Registry,
	page func(ctx context.Context, job *Job[A], cursor C) (children []*tree.Node, next C, err error),
	finalize func(ctx context.Context, job *Job[A], kids *Children) (R, error),
	options ...HandlerOption,
) error {
	if reg == nil || page == nil || finalize == nil {
		return errNilRegistration
	}
	if err := checkCursorType(reflect.TypeFor[C](), map[reflect.Type]bool{}); err != nil {
		return fmt.Errorf("coppice: register the paged job %v: its cursor would not survive being stored as JSON: %w", reflect.TypeFor[A](), err)
	}
	options = append(slices.Clip(options), func(o *handlerOptions) { o.paged = true })
	return add(reg, options, func(ctx context.Context, job *Job[A], kids *Children) (result R, err error) {
		at, err := job.position()
		switch {
		case err != nil:
		case at.Last:
			result, err = finalize(ctx, job, kids)
			err = refuseOwnFanOut(err)
		default:
			job.attempt.readsPage = true
			err = nextPage(ctx, job, at, page)
		}
		return result, err
	}, &reg.work, &reg.finalize)
}

// MustPaged is like [Paged] but panics on an error.
func MustPaged[A tree.Args, C, R any](
	reg *Registry,
	page func(ctx context.Context, job *Job[A], cursor C) (children []*tree.Node, next C, err error),
	finalize func(ctx context.Context, job *Job[A], kids *Children) (R, error),
	options ...HandlerOption,
) {
	if err := Paged(reg, page, finalize, options...); err != nil {
		panic(err)
	}
}

// A paged job is a finalizer with a round for each page. Its checkpoint says what the next round does. Suppose that a table has the rows
// 1 to 1,500:
//
//	round  checkpoint       the attempt
//	0      none             fans out rows 1 to 1,000
//	1      {"cursor":1000}  fans out rows 1,001 to 1,500
//	2      {"cursor":1500}  finds no rows, and fans out nothing
//	3      {"last":true}    calls the finalizer
//
// The last page has a round of its own even if it is empty, so that a retry of the finalizer, or of a tolerated child, reads no page again.

var (
	errPagedFanOut     = errors.New("a paged job gets its children only from its page function's results")
	errPagedCheckpoint = errors.New("coppice: the checkpoint of a paged job holds its cursor; record progress without one")
	errSameCursor      = errors.New("the page has no children, and its next cursor is the same; after the last page, return the cursor's zero value")
)

func (j *JobInfo) isPaged() bool { return j.attempt != nil && j.attempt.handler.options.paged }

// position reads the checkpoint of a paged job.
func (j *JobInfo) position() (at jobsql.PagePosition, err error) {
	if j.Round == 0 {
		return at, nil
	}
	if j.checkpoint != nil {
		err = j.decodePayload(payload.Checkpoint(j.Kind), j.checkpoint, &at)
	}
	if err != nil || !at.Last && at.Cursor == nil { // starting from the first page could repeat the work of its children
		return at, Fatal(errors.New("the job has children, but did not start as a paged job; insert it without children"))
	}
	return at, nil
}

// nextPage calls the page function, and returns the fan-out or the failure.
func nextPage[A tree.Args, C any](
	ctx context.Context, job *Job[A], at jobsql.PagePosition, page func(context.Context, *Job[A], C) ([]*tree.Node, C, error),
) error {
	var cursor C
	if at.Cursor != nil {
		if err := job.cipher().Unmarshal(at.Cursor, &cursor); err != nil {
			return Fatal(fmt.Errorf("the stored cursor is not a %T; restore that type, or rerun the job from its first page: %w", cursor, err))
		}
	}
	children, next, err := page(ctx, job, cursor)
	if err != nil {
		return refuseOwnFanOut(err)
	}
	then := jobsql.PagePosition{Last: isZeroCursor(reflect.ValueOf(&next).Elem())}
	if !then.Last {
		if then.Cursor, err = encodeCursor(next); err != nil {
			return &badFanOutError{Err: fmt.Errorf("the next cursor cannot be stored: %w", job.cipher().Redact(err))}
		}
	}
	switch {
	case then.Last || !sameJSON(at.Cursor, then.Cursor):
		return &controlError{action: actFanOut, nodes: children, position: &then}
	case len(children) == 0:
		return errSameCursor
	}
	return &badFanOutError{Err: errors.New("the page has children, but its next cursor is the same, so every later page would repeat them")}
}

func encodeCursor(cursor any) ([]byte, error) {
	raw, err := validate.Encode(cursor)
	if err != nil {
		return nil, err
	}
	return raw, validate.Strings(cursor, raw)
}

// sameJSON compares two values whatever their escapes, which the database's copy has more of.
func sameJSON(a, b []byte) bool {
	decode := func(raw []byte) (value any) {
		d := json.NewDecoder(bytes.NewReader(raw))
		d.UseNumber()        // large ids must not be rounded
		_ = d.Decode(&value) // the first page has no cursor
		return value
	}
	return reflect.DeepEqual(decode(a), decode(b))
}

func refuseOwnFanOut(err error) error {
	if c := controlOf(err); c != nil && c.action == actFanOut {
		return &badFanOutError{Err: errPagedFanOut}
	}
	return err
}

// checkPage refuses once-only jobs in a page. Such a job is known by its content, and a changed row is told from a new one by comparing
// all rows of the step.
func checkPage(plan *tree.Plan) error {
	if i := slices.IndexFunc(plan.Specs, func(s tree.Spec) bool { return s.Once }); i >= 0 {
		return fmt.Errorf("%s has tree.Once, which compares all rows at once and so cannot work page by page; "+
			"give it a key with tree.DedupBy, and use tree.OnceFor", plan.Path(i))
	}
	return nil
}
