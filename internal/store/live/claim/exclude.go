package claim

import (
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

var notHeld = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`NOT (\w)\.held`) })

// sql expands a statement of the claim, and rewrites it to skip the excluded jobs. If there are none, the text and
// therefore the plan are unchanged.
func (o *operation) sql(text string) string {
	if text = o.db.SQL(text); len(o.Exclude) == 0 {
		return text
	}
	return notHeld().ReplaceAllString(text, `NOT $1.held AND $1.id <> ALL (current_setting('coppice.except')::bigint[])`)
}

// claimOptions returns the options of a claim's transaction, which include the jobs to skip.
func claimOptions(exclude []tree.ID) pgdb.TxOptions {
	o := pgdb.TxOptions{Plan: pgdb.CachedPlan, Commit: pgdb.AsyncCommit}
	if len(exclude) == 0 {
		return o
	}
	ids := make([]string, len(exclude))
	for i, id := range exclude {
		ids[i] = strconv.FormatInt(int64(id), 10)
	}
	o.Set, o.SetArgs = `set_config('coppice.except', $1::text, true)`, []any{"{" + strings.Join(ids, ",") + "}"}
	return o
}
