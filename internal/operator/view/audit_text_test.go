package view_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/store"
)

func TestAuditDetailsAreSummarized(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"queue_pause", ``, ``},
		{"edit", `"(hidden)"`, `(hidden)`},
		{"hold", `{"scope" : "tree"}`, `scope tree`},
		{"restore", `{"jobs":1200,"finalizers":1,"only":true,"delay_ms":90000,"bulk":7}`, `1,200 jobs, 1 finalizer, only, delay 1m30s, bulk 7`},
		{"delete", `{"jobs" : [4, 5, 6, 7, 8]}`, `5 jobs (4 5 6 and 2 more)`},
		{"drop_keys", `{"keys" : [{"job" : 4, "key" : "a b"}]}`, `keys "a b" (job 4)`},
		{"detach", `{"from" : 9}`, `from tree 9`},
		{"reopen", `{"key" : null, "result" : {"jobs": 0}}`, `result {"jobs":0}`},
		{"dead_retention", `{"before" : null, "after" : 7200}`, `unset -> 2h`},
		{"queue_limit", `{"before" : 5, "after" : 10}`, `5 -> 10`},
		{"limit_set", `{"key" : "smtp", "before" : null, "after" : {"rate": 5}}`, `key smtp, rate: unset -> 5/s`},
		{
			"edit", `{"before":{"args":{"to":"a,b","n":12345678901234567890},"priority":0},"after":{"args":{"to":"a.b", "cc":[1]},"priority":0}}`,
			`args.to: "a,b" -> "a.b", args.n: 12345678901234567890 -> unset, args.cc: unset -> [1]`,
		},
		{
			"bulk_start", `{"bulk":1,"kind":"retry","matched":20031,"options":{"reopen":true},"filter":{"queues":["mail"],"text":"no route"}}`,
			`bulk 1, kind retry, 20,031 matched, reopen, filter (queues "mail", text "no route")`,
		},
		{"schedule_create", `{"jitter":300,"window":86400}`, `jitter 5m, window 1d`},
		{"schedule_update", `{"before":{"jitter":30},"after":{"window":7200}}`, `jitter: 30s -> unset, window: unset -> 2h`},
		{"bulk_start", `{"options":{"delay_ns":90000000000},"stop_share":0.07}`, `delay 1m30s, stop share 7%`},
		{"bulk_done", `{"bulk":1,"done":5,"jobs":5,"refused":0}`, `bulk 1, 5 done, 5 jobs`},
	} {
		page := view.NewAudit([]store.AuditRow{{Action: c[0], Detail: json.RawMessage(c[1])}}, 0)
		assert.Equal(t, c[2], page.Rows[0].Summary, c[1])
	}
}
