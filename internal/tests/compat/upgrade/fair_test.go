package upgrade_test

import (
	"strings"

	"github.com/stretchr/testify/require"
)

// fairQueues has 0.2.0 reap an idle fair queue, and work on one, alone and beside a newer worker.
func fairQueues(old, current site) {
	current.coppice("migrate up")
	current.coppice("queue fair", plain)
	current.exec(`UPDATE coppice.queues SET idle_since = now() - interval '1 year'`)
	old.coppice("reaper run --keep-idle 30d")
	require.Equal(old.t, 1, count(old.t, old.db.Pool, `queues WHERE fair`))

	items := strings.Repeat(`,{"kind": "item", "args": {"Value": 1}}`, 100)[1:]
	for _, s := range []site{old, current} {
		defer s.service("work").stop(s.t) //nolint:gocritic // both run until the end
		for _, share := range []string{`"a"`, `"b"`, `null`} {
			current.insert(`{"kind": "sum", "share": ` + share + `, "children": [` + items + `]}`)
		}
		current.await(0, `jobs`)
	}
	require.Equal(old.t, 6, count(old.t, old.db.Pool, `history WHERE kind = 'sum' AND result::text = '100'`))
	require.Equal(old.t, 404, count(old.t, old.db.Pool, `history WHERE meta ->> 'coppice.share' IS NOT NULL`))
	old.coppice("doctor")
}
