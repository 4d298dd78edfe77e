package treedoc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/coppicehq/coppice/internal/util/bounded"
	"github.com/coppicehq/coppice/tree"
)

// MaxNesting is the depth of objects and arrays that package json reads.
const MaxNesting = 10_000

// TooDeep adds to an error about [MaxNesting] what that means for a tree.
func TooDeep(err error) error {
	return fmt.Errorf("%w; a level of a tree takes two, so a document is at most %d jobs deep", err, MaxNesting/2)
}

// CheckSize refuses a document with too many bytes, levels or jobs, without decoding it. Zero bytes means no limit.
func CheckSize(data []byte, maxBytes int64, maxJobs int) error {
	if err := bounded.Check(data, bounded.Limits{Bytes: maxBytes}); err != nil {
		return err
	}
	if err := bounded.Check(data, bounded.Limits{Depth: MaxNesting}); err != nil {
		return TooDeep(err)
	}
	if jobs := countJobs(data); jobs > maxJobs {
		return fmt.Errorf("the document has %d jobs, and the limit is %d", jobs, maxJobs)
	}
	return nil
}

// countJobs counts the objects that are reached only through lists of jobs.
func countJobs(data []byte) (jobs int) {
	last := []byte(`"children"`) // the latest string, which before a field's value is its name
	inList := true               // rather than in a job
	skipped := 0                 // the depth within any other value
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case c == '"':
			start := i
			for i++; i < len(data) && data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
			last = data[start:min(i+1, len(data))]
		case c == '{' && skipped == 0 && inList:
			jobs, inList = jobs+1, false
		case c == '[' && skipped == 0 && isName(last, "children"):
			inList = true
		case c == '[' && skipped == 0 && jobs == 1 && isName(last, "jobs"): // of a list, which is no job itself
			jobs, inList = 0, true
		case c == '{', c == '[':
			skipped++
		case c != '}' && c != ']':
		case skipped > 0:
			skipped--
		default:
			inList = c == '}'
		}
	}
	return jobs
}

func isName(quoted []byte, name string) bool {
	n := len(quoted)
	if n < 2 || n > len(`\u0000`)*len(name)+2 {
		return false
	}
	if !bytes.Contains(quoted, []byte(`\`)) {
		return string(quoted[1:n-1]) == name
	}
	var text string
	return json.Unmarshal(quoted, &text) == nil && text == name
}

// collection is the tags, dependencies, metadata or expected signals of a job. Valid ones have fewer items than the metadata has bytes.
type collection struct{ into any }

// UnmarshalJSON counts the items before it decodes them.
func (c *collection) UnmarshalJSON(data []byte) error {
	if bounded.Check(data, bounded.Limits{Values: tree.MaxMetaBytes}) != nil {
		return fmt.Errorf("too many items: a job has at most %d tags, %d dependencies and %d bytes of metadata",
			tree.MaxTags, tree.MaxAfter, tree.MaxMetaBytes)
	}
	err := json.Unmarshal(data, c.into)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Field = "" // an item's index or key; as in SQL, the error names the collection
	}
	return err
}
