package upgrade_test

import "github.com/stretchr/testify/require"

// skippingBulks starts two bulk reruns. Release 0.4.0 must leave the one that skips a step, and the other must still get its outcomes.
func skippingBulks(old, current site) {
	t := old.t
	current.coppice("migrate up")
	current.exec(`SELECT coppice.insert_tree('{"kind": "night", "children": [{"kind": "mail", "key": "mail"}]}');
		SELECT coppice.insert_tree('{"kind": "plain"}')`)
	current.coppice("tree cancel 1 --yes")
	current.coppice("job cancel --kind plain --yes")
	current.coppice("tree rerun --where kind=night --skip mail --yes --no-wait")
	current.coppice("tree rerun --where kind=plain --yes --no-wait")
	old.coppice("reaper run")
	require.Equal(t, "plain", current.value(`string_agg(kind, ' ') FROM coppice.jobs`))
	old.coppice("job cancel --kind plain --yes")
	require.Contains(t, current.coppice("bulk show", current.value(`max(id) FROM coppice.rerun_bulks`)), "0 of 1 tree rerun (1 job), 1 cancelled")
	require.Contains(t, current.coppice("bulk watch", current.value(`min(id) FROM coppice.rerun_bulks`)), "1 still live")
	require.Equal(t, "night", current.value(`string_agg(kind, ' ') FROM coppice.jobs`))
}
