package api

import (
	"context"
	"encoding/json"
	"reflect"
	"regexp"
	"strings"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

// quotedFailure matches the error of a job that was stopped because another died, up to the other's error.
var quotedFailure = regexp.MustCompile(`job \d+ died in queue ("(?:[^"\\]|\\.)*"): `)

// conceal removes from a response what the redacted store leaves in: the errors, findings and failure jobs of queues that the caller may
// not use, and the search terms of stored filters that cover a hidden queue. response is a pointer.
func (c *call) conceal(ctx context.Context, response any) error {
	var searches []func(hidden []string) // nearly always empty, which saves a query
	var findings []*tree.Finding
	var outlooks []*view.Outlook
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
			if c.limited() {
				c.concealFailureJobs(v.Addr().Interface())
			}
			switch part := v.Addr().Interface().(type) {
			case *tree.Finding:
				findings = append(findings, part)
			case *view.Outlook:
				outlooks = append(outlooks, part)
			}
			if row, ok := v.Addr().Interface().(*view.AuditRow); ok && row.Action == "bulk_start" {
				searches = append(searches, func(hidden []string) {
					concealed := store.AuditRow{Action: row.Action, Detail: row.Detail}
					view.ConcealAuditRow(&concealed, hidden)
					row.Detail, row.Summary = concealed.Detail, view.NewAudit([]store.AuditRow{concealed}, 0).Rows[0].Summary
				})
			} else if strings.HasSuffix(v.Type().Name(), "Filter") || v.Type() == reflect.TypeFor[dlqtype.RerunBulk]() {
				searches = append(searches, func(hidden []string) { view.ConcealFilter(v.Addr().Interface(), hidden) })
			}
			for i := range v.NumField() {
				walk(v.Field(i))
			}
		}
	}
	walk(reflect.ValueOf(response))
	c.concealFindings(ctx, findings, outlooks)
	if searches == nil {
		return nil
	}
	hidden, err := c.ops.HiddenQueues(ctx)
	for i := 0; i < len(searches) && len(hidden) > 0; i++ {
		searches[i](hidden)
	}
	return err
}

// concealFailureJobs hides the failure jobs of other queues in one struct of a response.
func (c *call) concealFailureJobs(part any) {
	switch part := part.(type) {
	case *view.Job:
		part.Meta = c.withoutForeignJob(part.Meta)
	case *view.FailureJob:
		if part.Error != "" { // the database may quote the row that it rejected
			part.Error = jobsql.Hidden
		}
	case *tree.PlannedFailure:
		if !c.allows(part.Queue) {
			part.Kind, part.Queue = jobsql.Hidden, jobsql.Hidden
		}
	}
}

func (c *call) withoutForeignJob(meta json.RawMessage) json.RawMessage {
	return onfailure.Conceal(meta, c.Queues)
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
