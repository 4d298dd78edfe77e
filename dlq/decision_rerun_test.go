package dlq_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

func TestRerunsLeaveOutDismissedJobs(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p := newPayments(t, engine.ClientConfig{})
	st, a := p.env.Client().Store(), tree.Key("a")
	for name, c := range map[string]struct {
		root      *tree.Node
		dismissed tree.ID
		from      string
	}{
		"an only child":            {pay("").Add(pay("closed")), 1, ""},
		"a sibling":                {pay("").Add(pay("", a), pay("closed")), 2, "a"},
		"a dependent":              {pay("").Add(pay("", a), pay("closed", tree.After("a"))), 2, "a"},
		"the child of a dependent": {pay("").Add(pay("", a), pay("", tree.After("a")).Add(pay("closed"))), 3, ""},
		"below a dead parent":      {pay("", tree.OnDead(tree.Fail)).Add(pay("", a), pay("closed")), 2, "a"},
	} {
		root := p.run(c.root)
		require.Equal(t, 1, p.dismiss(root+c.dismissed).Changed, name)
		p.finish(root)
		for _, from := range []string{c.from, "", c.from} { // each repeats the one before
			got, err := st.RerunTree(t.Context(), root, store.RerunOptions{FromKey: from}, ann())
			require.NoError(t, err, name)
			testcheck.AssertInvariants(t, st)
			root = got.Tree
			require.Equal(t, tree.Completed, p.finish(root).State, name)
			require.Contains(t, strings.Join(got.Warnings, "\n"), "dismissed jobs do not run", name)
		}
	}
}

func TestARerunThatNeedsADismissedJobIsRefused(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	p := newPayments(t, engine.ClientConfig{})
	for name, c := range map[string]struct {
		root      *tree.Node
		dismissed tree.ID
		from      string
	}{
		"the root":         {pay("closed"), 0, ""},
		"a fan-out":        {pay("child: closed"), 1, ""},
		"the start":        {pay("").Add(pay("closed", tree.Key("a"))), 1, "a"},
		"a required child": {pay("", tree.OnMissing(tree.MissingCancel)).Add(pay("closed")), 1, ""},
		"a dependency":     {pay("").Add(pay("closed", tree.Key("a")), pay("", tree.After("a"))), 1, ""},
	} {
		root := p.run(c.root)
		p.dismiss(root + c.dismissed)
		p.finish(root)
		_, err := p.env.Client().Store().RerunTree(t.Context(), root, store.RerunOptions{FromKey: c.from}, ann())
		require.ErrorIs(t, err, store.ErrRerunRefused, name)
		require.ErrorContains(t, err, "is dismissed", name)
	}
}
