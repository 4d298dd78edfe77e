package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/coppicehq/coppice/admin/api/internal/work"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/cluster"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/store"
)

// operation describes a route.
type operation struct {
	ID          string // in the OpenAPI document, such as "listDeadLetters"
	Method      string
	Path        string // below basePath; its first segment is the operation's tag
	Summary     string
	Description string

	Roles  roleSet // required: readers, operators, producers, workers, admins or everyone
	Scoped bool    // the handler keeps to the caller's queues; otherwise callers that are limited to queues are refused
	Nodes  placement
	Status int      // of a success; zero: 200
	Stream []string // the media types of a response that may take any time, so that the handler sets its own deadlines

	OwnValidation bool // the handler checks the body, not huma
	HasArgs       bool // the body may have the args of jobs, and so many more values
	Waits         bool // the handler sets its own deadlines, and its context ends if the credentials become invalid
	Payloads      bool // the response is for a remote worker, and nothing in it is concealed
}

// callKey is the context key of a request's call.
type callKey struct{}

// register adds an operation. handle gets the parsed input of an authorized request, and returns the response's body.
func register[I, O any](s *server, op operation, handle func(context.Context, *call, *I) (O, error)) {
	if op.Roles == 0 || op.ID == "" || op.Summary == "" {
		panic(fmt.Sprintf("api: %s %s needs Roles, an ID and a Summary", op.Method, op.Path))
	}
	checkEmbedded(reflect.TypeFor[I]())
	tag, _, _ := strings.Cut(op.Path[1:], "/")
	responses := map[string]*huma.Response{"default": problemResponse(s.huma)}
	if op.Stream != nil {
		responses["200"] = &huma.Response{Content: map[string]*huma.MediaType{}}
		for _, mediaType := range op.Stream {
			responses["200"].Content[mediaType] = &huma.MediaType{Schema: &huma.Schema{Type: "string"}}
		}
	}
	type output struct{ Body O }
	huma.Register(s.huma, huma.Operation{
		OperationID: op.ID, Method: op.Method, Path: basePath + op.Path, Summary: op.Summary, Description: op.Description,
		Tags: []string{tag}, DefaultStatus: cmp.Or(op.Status, http.StatusOK),
		Extensions: map[string]any{"x-roles": op.Roles.list(), "x-queue-scoped": op.Scoped},
		Responses:  responses, SkipValidateBody: op.OwnValidation,
		MaxBodyBytes: -1, BodyReadTimeout: -1, // serve has read the body
		Middlewares: huma.Middlewares{func(ctx huma.Context, next func(huma.Context)) { s.serve(ctx, op, next) }},
	}, func(ctx context.Context, in *I) (*output, error) {
		c := ctx.Value(callKey{}).(*call)
		if err := c.place(ctx, op); err != nil {
			c.body.handled()
			return nil, s.problemFor(ctx, op, err)
		}
		var partial *output // it counts as a failure, so that it is never shared
		respond := func() (any, error) {
			body, err := handle(ctx, c, in)
			view.WithFilterWarnings(&body, c.ops.Warnings())
			if labeled, ok := any(&body).(view.Labeled); ok && err == nil {
				err = c.ops.LabelRuns(ctx, labeled, c.Queues)
			}
			if err == nil {
				err = c.showFields(ctx, in, &body)
			}
			if err == nil && !op.Payloads {
				err = c.conceal(ctx, &body)
			}
			if err == nil {
				partial, err = &output{body}, c.ops.Incomplete()
			}
			return &output{body}, err
		}
		var out any
		var err error
		if op.Method == http.MethodGet && op.Roles == readers && op.Stream == nil {
			out, err = c.read(ctx, respond)
		} else {
			out, err = respond()
		}
		defer c.body.handled()
		if c.acceptsPartial(err) && partial != nil {
			return partial, nil
		}
		if err != nil {
			return nil, c.withNode(c.withLine(s.problemFor(ctx, op, c.concealStrict(ctx, err))))
		}
		return out.(*output), nil
	})
}

// checkEmbedded panics if t embeds an unexported struct, whose fields huma would silently ignore.
func checkEmbedded(t reflect.Type) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return
	}
	for f := range t.Fields() {
		if f.Anonymous && !f.IsExported() {
			panic(fmt.Sprintf("api: %s embeds the unexported type %s; move it to internal/param", t, f.Name))
		}
		if f.Anonymous || f.Name == "Body" {
			checkEmbedded(f.Type)
		}
	}
}

// serve admits a request, and passes it on with its call and its deadline.
func (s *server) serve(hctx huma.Context, op operation, next func(huma.Context)) {
	r, w := humago.Unwrap(hctx)
	if op.Roles == workers {
		r = r.WithContext(pgdb.Urgent(r.Context()))
	}
	if op.Roles == workers && r.PathValue("worker") != "" {
		r = r.WithContext(work.WorkerRequest(r.Context()))
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.config.Timeout)
	defer cancel()
	defer func() {
		v := recover()
		if err, ok := v.(error); ok && errors.Is(err, http.ErrAbortHandler) {
			panic(v)
		}
		if v != nil && r.Context().Err() == nil { // huma also panics if the client has gone
			s.problemFor(r.Context(), op, fmt.Errorf("panic: %v\n%s", v, debug.Stack())).write(w)
		}
	}()
	admitted, arrived := r.WithContext(ctx), time.Now()
	body := s.newBody(w, r, op)
	defer body.release()
	admitted.Body = body
	identity, err := s.authorize(admitted, op, hctx.Operation().Parameters)
	if err == nil {
		err = body.buffer(admitted)
	}
	if err != nil {
		s.problemFor(ctx, op, err).write(w)
		return
	}
	if op.Stream != nil || op.Waits {
		ctx, cancel = s.whileAuthenticated(r.Context(), admitted, identity)
	} else {
		ctx, cancel = context.WithTimeout(r.Context(), s.config.Timeout)
	}
	defer cancel()
	if time.Since(arrived) > time.Second {
		if err := s.checkNotRevoked(ctx, admitted, identity); err != nil {
			s.problemFor(ctx, op, err).write(w)
			return
		}
	}
	c := s.newCall(identity, w, admitted)
	c.body = body
	next(humago.NewContext(hctx.Operation(), admitted.WithContext(context.WithValue(ctx, callKey{}, c)), w))
}

// authorize checks a request's origin and credentials, and only then its parameters.
func (s *server) authorize(r *http.Request, op operation, params []*huma.Param) (Identity, error) {
	if p := checkOrigin(r); p != nil {
		return Identity{}, p
	}
	identity, err := s.authenticate(r)
	switch {
	case err != nil:
		return Identity{}, err
	case !op.Roles.allows(identity.Role):
		return Identity{}, problemForbidden.errorf("the role %s may not call %s; it needs one of %v", identity.Role, op.ID, op.Roles.list())
	case identity.Queues != nil && !op.Scoped:
		return Identity{}, problemScope.errorf("%s covers all queues, and these credentials are limited to some", op.ID)
	}
	return identity, checkParams(r, params)
}

func (s *server) authenticate(r *http.Request) (Identity, error) {
	identity, err := s.identify(r)
	switch {
	case err == nil:
	case isType[*problem](err), isType[*http.MaxBytesError](err):
		return Identity{}, err
	case errors.Is(err, ErrUnauthenticated):
		return Identity{}, problemUnauthenticated.errorf("%v", err)
	case isType[*cluster.DownError](err): // the node's address is not for anonymous callers
		s.credentialFaults.Failed(err)
		return Identity{}, problemUnavailable.errorf("the credentials cannot be checked while the cluster's home node is down")
	case store.IsBroken(err), pgdb.IsPoolClosed(err), pgdb.IsForbidden(err), pgdb.IsServerResponse(err), r.Context().Err() != nil:
		s.credentialFaults.Failed(err)
		return Identity{}, problemUnavailable.errorf("the credentials cannot be checked now")
	default:
		return Identity{}, problemUnauthenticated.errorf("%v", ErrUnauthenticated)
	}
	if err := (store.By{Actor: identity.Actor}).Check(); err != nil {
		return Identity{}, problemUnauthenticated.errorf("the credentials name no valid actor")
	}
	return identity, nil
}

// checkParams rejects what huma would ignore: a mistyped, empty or repeated parameter must not widen a selection.
func checkParams(r *http.Request, params []*huma.Param) error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return problemMalformed.errorf("invalid query string: %v", err)
	}
	var known []string
	for _, p := range params {
		var values []string
		switch p.In {
		case "path":
			values = []string{r.PathValue(p.Name)}
		case "header":
			values = r.Header.Values(p.Name)
		case "query":
			values, known = query[p.Name], append(known, p.Name)
			delete(query, p.Name)
		}
		switch at := p.In + "." + p.Name; {
		case len(values) > 1 && (p.Explode == nil || !*p.Explode):
			return invalidAt(at, errors.New("given more than once"))
		case slices.Contains(values, "") && p.Name != "cursor":
			return invalidAt(at, errors.New("empty value; omit the parameter instead"))
		case slices.ContainsFunc(values, func(v string) bool { return !utf8.ValidString(v) || strings.ContainsRune(v, 0) }):
			return invalidAt(at, errors.New("contains NUL or invalid UTF-8"))
		}
	}
	for name := range query {
		return invalidAt("query."+name, fmt.Errorf("unknown parameter; expected %s", cmp.Or(strings.Join(known, ", "), "none")))
	}
	return nil
}
