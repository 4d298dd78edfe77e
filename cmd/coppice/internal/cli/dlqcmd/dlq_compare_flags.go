package dlqcmd

import (
	"bytes"
	"encoding/json"

	"github.com/coppicehq/coppice/dlq/dlqtype"
	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
	"github.com/coppicehq/coppice/internal/util/shell"
)

// traitFlag returns the flag that selects a trait, or "" if none does. It prefers --where, which means the same in every command,
// whereas "dlq edit" takes --args for the new args.
func traitFlag(f dlqtype.TraitFilter) string {
	condition := f.Where
	if f.Args != "" {
		condition = argsCondition("args", json.RawMessage(f.Args))
	} else if f.Tag != "" {
		condition = where.Format("tags", where.Equal, f.Tag)
	}
	switch {
	case condition != "":
		return "--where " + shell.Quote(condition)
	case f.Args != "":
		return "--args " + shell.Quote(f.Args)
	}
	return ""
}

// argsCondition returns the condition that a field contains a document, which has one value within any objects and arrays. It returns
// "" if there is none: a condition cannot look inside the elements of an array, or tell null from a missing value.
func argsCondition(path string, document json.RawMessage) string {
	var object map[string]json.RawMessage
	if json.Unmarshal(document, &object) == nil {
		for key, value := range object {
			return argsCondition(path+"."+string(jsonedit.Quote(key)), value)
		}
	}
	var array []json.RawMessage
	if json.Unmarshal(document, &array) == nil && len(array) > 0 {
		document = array[0]
	}
	field, err := where.ParseField(path)
	if err != nil || bytes.ContainsAny(document[:1], "{[") || string(document) == "null" {
		return ""
	}
	return field.Is(document)
}
