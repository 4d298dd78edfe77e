package tree_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/tree"
)

func TestAShareThatIsAppliedToAPlanIsInherited(t *testing.T) {
	t.Parallel()
	job := tree.NewGroup
	plan, err := tree.NewPlan(job().Add(job().Add(job()), job(tree.Share("b")).Add(job(), job(tree.Share("a")))), job())
	require.NoError(t, err)
	for _, c := range [][2]string{{"a", "a,a,a,b,b,a,"}, {"c", "c,c,c,b,b,a,"}} {
		require.NoError(t, plan.Apply(0, tree.Share(c[0])))
		var got []string
		for i := range plan.Specs {
			got = append(got, plan.Specs[i].Meta[tree.MetaShare])
		}
		require.Equal(t, c[1], strings.Join(got, ","))
	}
}

func TestInvalidSharesAreRefused(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"", " ", "a\x00", "\xff", strings.Repeat("x", tree.MaxKeyBytes+1)} {
		_, err := tree.NewPlan(tree.NewGroup(tree.Share(key)))
		var invalid *tree.InvalidError
		require.ErrorAs(t, err, &invalid)
		require.Equal(t, "share", invalid.Field)
	}
}

// A hook may give each job that lacks a subject its own.
func TestASubjectOrOriginThatIsAppliedToAPlanChangesOneJob(t *testing.T) {
	t.Parallel()
	plan, err := tree.NewPlan(tree.NewGroup(tree.Origin("old")).Add(tree.NewGroup()))
	require.NoError(t, err)
	require.NoError(t, plan.Apply(0, tree.Subject("user:1"), tree.Origin("new")))
	require.Equal(t, map[string]string{tree.MetaOrigin: "old"}, plan.Specs[1].Meta)
}
