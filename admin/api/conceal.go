package api

import (
	"context"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/lookup"
	"github.com/coppicehq/coppice/internal/view"
	"github.com/coppicehq/coppice/store"
)

// quotedFailure matches the error of a job that was stopped because another died, up to the other's error.
var quotedFailure = regexp.MustCompile(`job \d+ died in queue ("(?:[^"\\]|\\.)*"): `)

// conceal removes from an answer what the redacted store leaves in: errors quoted from queues that the caller may not
// use, and the search terms of stored filters that cover a hidden queue. answer is a pointer.
func (c *call) conceal(ctx context.Context, answer any) error {
	var searches []func(hidden []string) // nearly always empty, which saves a query
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v.Kind() {
		case reflect.String:
			if c.limited() && v.CanSet() {
				v.SetString(c.withoutForeignError(v.String()))
			}
		case reflect.Pointer:
			walk(v.Elem())
		case reflect.Slice:
			for i := 0; i < v.Len() && v.Type().Elem().Kind() > reflect.Complex128; i++ { // skips lists of numbers
				walk(v.Index(i))
			}
		case reflect.Struct:
			if !v.CanSet() {
				return
			}
			if row, ok := v.Addr().Interface().(*view.AuditRow); ok && row.Action == "bulk_start" {
				searches = append(searches, func(hidden []string) {
					concealed := store.AuditRow{Action: row.Action, Detail: concealDetail(row.Detail, hidden)}
					row.Detail, row.Summary = concealed.Detail, view.NewAudit([]store.AuditRow{concealed}, 0).Rows[0].Summary
				})
			} else if strings.HasSuffix(v.Type().Name(), "Filter") {
				searches = append(searches, func(hidden []string) { concealFilter(v, hidden) })
			}
			for i := range v.NumField() {
				walk(v.Field(i))
			}
		}
	}
	if walk(reflect.ValueOf(answer)); searches == nil {
		return nil
	}
	hidden, err := lookup.HiddenQueues(ctx, c.db)
	for i := 0; i < len(searches) && len(hidden) > 0; i++ {
		searches[i](hidden)
	}
	return err
}

func (c *call) withoutForeignError(text string) string {
	for _, at := range quotedFailure.FindAllStringSubmatchIndex(text, -1) {
		var queue string
		if json.Unmarshal([]byte(text[at[2]:at[3]]), &queue) != nil || !c.allows(queue) {
			return text[:at[0]] + "a job died in another queue"
		}
	}
	return text
}

// concealSearch hides the search terms of a stored filter, unless it keeps to queues that are not hidden. It returns nil
// if there is nothing to hide.
func concealSearch(filter []byte, hidden []string) []byte {
	var fields map[string]json.RawMessage
	var scope struct {
		Queue  string
		Queues []string
	}
	if json.Unmarshal(filter, &fields) != nil || json.Unmarshal(filter, &scope) != nil {
		return nil
	}
	if scope.Queue != "" {
		scope.Queues = []string{scope.Queue}
	}
	if scope.Queues != nil && !slices.ContainsFunc(scope.Queues, func(queue string) bool { return slices.Contains(hidden, queue) }) {
		return nil
	}
	var out []byte
	for name, value := range map[string]string{
		"text": jobsql.HiddenJSON, "args": jobsql.HiddenJSON,
		"all_texts": "[" + jobsql.HiddenJSON + "]", "all_args": "[" + jobsql.HiddenJSON + "]",
	} {
		if fields[name] != nil {
			fields[name] = json.RawMessage(value)
			out, _ = json.Marshal(fields) // valid JSON always encodes
		}
	}
	return out
}

func concealFilter(filter reflect.Value, hidden []string) {
	encoded, _ := json.Marshal(filter.Interface()) // the answer fails in the same way
	if concealed := concealSearch(encoded, hidden); concealed != nil {
		filter.SetZero()
		_ = json.Unmarshal(concealed, filter.Addr().Interface()) // a field that does not decode stays empty
	}
}

func concealDetail(detail json.RawMessage, hidden []string) json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(detail, &fields) != nil {
		return json.RawMessage(`"` + store.Hidden + `"`)
	}
	if fields["filter"] = concealSearch(fields["filter"], hidden); fields["filter"] != nil {
		detail, _ = json.Marshal(fields) // valid JSON always encodes
	}
	return detail
}
