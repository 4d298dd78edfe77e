package view

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/store"
)

// ConcealFilter hides the search terms of a bulk operation's filter if it covers a hidden queue, whose args and errors
// they may quote. filter is a pointer, which may be nil.
func ConcealFilter(filter any, hidden []string) {
	encoded, _ := json.Marshal(filter) // printing it fails in the same way
	if concealed := concealSearch(encoded, hidden); concealed != nil {
		reflect.ValueOf(filter).Elem().SetZero()
		_ = json.Unmarshal(concealed, filter) // a field that does not decode stays empty
	}
}

// ConcealAuditRow is [ConcealFilter] for the row that records the start of a bulk operation. It leaves others as they are.
func ConcealAuditRow(row *store.AuditRow, hidden []string) {
	if row.Action != "bulk_start" || len(hidden) == 0 {
		return
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(row.Detail, &fields) != nil {
		row.Detail = json.RawMessage(jobsql.HiddenJSON)
	} else if fields["filter"] = concealSearch(fields["filter"], hidden); fields["filter"] != nil {
		row.Detail, _ = json.Marshal(fields) // valid JSON always encodes
	}
}

// concealSearch hides the search terms of a stored filter, unless it keeps to queues that are not hidden. It returns nil
// if there is nothing to hide.
func concealSearch(filter []byte, hidden []string) []byte {
	var fields map[string]json.RawMessage
	var scope struct {
		Queue  string
		Queues []string
		Where  where.Texts
	}
	if len(hidden) == 0 || json.Unmarshal(filter, &fields) != nil || json.Unmarshal(filter, &scope) != nil {
		return nil
	}
	if scope.Queue != "" {
		scope.Queues = []string{scope.Queue}
	}
	if _, root := scope.Where.Selection().SplitAtRoot(); root.Sensitive() { // a root may be in any queue
		scope.Queues = nil
	}
	if scope.Queues != nil && !slices.ContainsFunc(scope.Queues, func(queue string) bool { return slices.Contains(hidden, queue) }) {
		return nil
	}
	var out []byte
	if concealed := List(scope.Where, concealCondition); !slices.Equal(concealed, scope.Where) {
		fields["where"], _ = json.Marshal(concealed) // strings always encode
		out, _ = json.Marshal(fields)
	}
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

// concealCondition hides a condition that may quote a job's data. So may one that only a newer release can parse.
func concealCondition(text string) string {
	if parsed, err := where.Parse([]string{text}); err != nil || parsed.Sensitive() {
		return jobsql.Hidden
	}
	return text
}
