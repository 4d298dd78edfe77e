package api_test

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

// mangler makes up requests that follow the OpenAPI document except in a few places.
type mangler struct {
	*rand.Rand
	op specOperation
}

func pickOne[T any](m mangler, from ...T) T { return from[m.IntN(len(from))] }

func (m mangler) number() string {
	return pickOne(m, "0", "-1", "-0", "32768", "2147483647", "2147483648", "4294967297", "9223372036854775807", "9223372036854775808",
		"-9223372036854775808", "1e18", "1e308", "1e400", "1e-320", "0.5", "1.0", strings.Repeat("9", 500))
}

func (m mangler) text() string {
	return pickOne(m, m.number(), m.number(), "", " ", "\x00", "a\x00b", "\xff\xfe", "\xed\xa0\x80", "\u202e", "😀", "'", `"`, `\`, "%", "_", "(", "*",
		"/", "..", "NaN", "Inf", "null", "{}", `{"a":"\u0000"}`, `{"a":1e99999}`, "0000-00-00", "0001-01-01", "9999-12-31T23:59:60-23:59",
		"@9000000000", "200000d", "100000d", "-5m", "1ns", "1/0s", "1,2,,3", "forever", strings.Repeat("x", 600), strings.Repeat("é", 70_000))
}

// plausible returns a value that is likely to be accepted.
func (m mangler) plausible(name string, s *specSchema) string {
	switch {
	case len(s.Enum) > 0:
		return fmt.Sprint(pickOne(m, s.Enum...))
	case s.Type == "boolean":
		return pickOne(m, "true", "false")
	case s.Type == "number":
		return "0.5"
	}
	return cmp.Or(map[string]string{
		"queue": "mail", "name": "mail", "kind": "task", "state": "ready", "action": "edit", "reason": "fail_fast", "until": "now",
		"run_at": "2030-01-01", "cron": "@daily", "zone": "Europe/Berlin", "from": "3d",
	}[name], fmt.Sprint(1+m.IntN(12)))
}

// json returns a value for a schema. Each part of it is wrong with the given probability.
func (m mangler) json(name string, s *specSchema, wrong float64, depth int) string {
	if s = m.op.resolve(s); len(s.OneOf) > 0 {
		return m.json(name, pickOne(m, s.OneOf...), wrong, depth)
	}
	quote := func(text string) string {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\x00", `\u0000`).Replace(text) + `"`
	}
	isWrong := m.Float64() < wrong
	switch {
	case isWrong && m.IntN(4) == 0:
		return pickOne(m, "null", "true", "[]", "{}", "[null]", "[[1]]", `"\ud800"`, m.number(), quote(m.text()), strings.Repeat("[", 600)+
			strings.Repeat("]", 600))
	case s.Items != nil && depth < 4:
		return "[" + m.json(name, s.Items, wrong, depth+1) + "]"
	case s.Properties != nil:
		var fields []string
		selector := pickOne(m, "ids", "filter")
		for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
			isSelector := field == "ids" || field == "filter"
			if slices.Contains(s.Required, field) || field == selector || !isSelector && m.IntN(len(s.Properties)+1) < 2 {
				fields = append(fields, quote(field)+":"+m.json(field, s.Properties[field], wrong, depth+1))
			}
		}
		return "{" + strings.Join(fields, ",") + "}"
	case isWrong && (s.Type == "integer" || s.Type == "number"):
		return m.number()
	case isWrong:
		return quote(m.text())
	case s.Type == "string":
		return quote(m.plausible(name, s))
	}
	return m.plausible("", s)
}

func (m mangler) request(f *fixture) (r *http.Request, description string) {
	path, query, header := m.op.path, url.Values{}, http.Header{}
	for _, p := range m.op.Parameters {
		value := m.plausible(p.Name, p.Schema)
		if m.IntN(4) == 0 || p.In != "path" && m.IntN(3) == 0 {
			value = m.text()
		}
		switch {
		case p.In == "path":
			path = strings.Replace(path, "{"+p.Name+"}", url.PathEscape(value), 1)
		case m.IntN(len(m.op.Parameters)+1) >= 2:
		case p.In == "query":
			query.Add(p.Name, value)
		default:
			header.Add(p.Name, value)
		}
	}
	var body any
	if m.op.body != nil {
		text := m.json("", m.op.body, pickOne(m, 0.1, 0.4), 0)
		if m.IntN(20) == 0 {
			text = text[:m.IntN(len(text))]
		}
		body = text
	}
	r = f.request(m.op.method, path, body)
	if r.URL.RawQuery = query.Encode(); m.IntN(20) == 0 {
		r.URL.RawQuery += pickOne(m, "&%zz", ";", "&=", "&limit")
	}
	if m.IntN(10) == 0 {
		header.Set(pickOne(m, "Accept", "Content-Type", "Origin", "Authorization", "Cookie", "Content-Length"), m.text())
	}
	maps.Copy(r.Header, header)
	return r, fmt.Sprintf("%s %.300s\nheader %.300q\nbody %.600q", r.Method, r.URL.RequestURI(), fmt.Sprint(header), body)
}

func TestMalformedRequestsNeverFailTheServer(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	seed := cmp.Or(os.Getenv(testdb.SeedEnv), fmt.Sprint(rand.Uint32()))
	t.Logf("%s=%s", testdb.SeedEnv, seed)
	hash := fnv.New64()
	fmt.Fprint(hash, seed)
	random := rand.New(rand.NewPCG(hash.Sum64(), 0))
	f := newFixture(t)
	f.seedTwoQueues()
	handler := http.StripPrefix(prefix, f.handler) // called directly, because a client refuses to send some of these headers
	rounds := 15
	if testspeed.All(t) {
		rounds = 40
	}
	operations, accepted := f.specOperations(), 0
	for _, op := range operations {
		for i := 0; i < rounds && (i == 0 || op.path != "/openapi.json"); i++ {
			r, description := mangler{random, op}.request(f)
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			assert.Less(t, w.Code, 500, "%s\n%s", description, w.Body)
			if w.Code < 300 {
				accepted++
			} else {
				assert.Contains(t, w.Body.String(), `"type":"urn:coppice:problem:`, description)
			}
		}
	}
	require.Greater(t, accepted, len(operations)*rounds/10, "too few requests reach the handlers")
}
