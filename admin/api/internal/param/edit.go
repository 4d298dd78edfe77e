package param

import (
	"encoding/json"

	"github.com/coppicehq/coppice/tree"
)

// EditValues are the new values of live jobs or dead letters.
type EditValues struct {
	Args        json.RawMessage `json:"args,omitempty" doc:"Replaces all args."`
	IfArgs      json.RawMessage `json:"if_args,omitempty" doc:"The args that the edit was made from. If the job has others, the response is 409."`
	Patch       json.RawMessage `json:"patch,omitempty" doc:"A JSON merge patch (RFC 7386) for the args. Other bytes stay as they are."`
	Fields      []fieldRequest  `json:"fields,omitempty" maxItems:"1000" doc:"Changes to single fields, applied after patch."`
	Each        []entryPatch    `json:"each,omitempty" minItems:"1" maxItems:"10000" doc:"Replaces ids and patch, for different values."`
	Tags        *[]string       `json:"tags,omitempty" doc:"Replaces the tags."`
	Priority    *int            `json:"priority,omitempty"`
	MaxAttempts *int            `json:"max_attempts,omitempty"`
}

type fieldRequest struct {
	Path  string          `json:"path" doc:"Such as user.name or items[0].sku."`
	Value json.RawMessage `json:"value,omitempty" doc:"The new value, which may be null. Without it, the field is removed."`
}

type entryPatch struct {
	ID    tree.ID         `json:"id" minimum:"1"`
	Patch json.RawMessage `json:"patch" doc:"A JSON merge patch for the args of this dead letter."`
}
