package advice

import (
	"slices"
	"strconv"
	"strings"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// command is the arguments of a coppice command, as advice writes them: the operands come first, and a flag's value is the next word.
type command []string

func (c command) name() string { return strings.Join(c[:min(len(c), 2)], " ") }

func (c command) has(flag string) bool { return slices.Contains(c, flag) }

func (c command) with(more ...string) command { return slices.Concat(c, more) }

// without removes flags that have no value.
func (c command) without(flags ...string) command {
	return pgdb.Without(c, func(word string) bool { return slices.Contains(flags, word) })
}

// withoutValue removes a flag with its values.
func (c command) withoutValue(flag string) (rest command) {
	for i, word := range c {
		if word != flag && (i == 0 || c[i-1] != flag) {
			rest = append(rest, word)
		}
	}
	return rest
}

func (c command) allowing(codes tree.Allow) command {
	return c.with("--allow", strings.ReplaceAll(codes.String(), " ", ""))
}

// isOpenEnded reports whether a rerun or a backfill reaches more than the few runs that it names.
func (c command) isOpenEnded() bool {
	return c.has("--downstream") || c.has("--missing") || strings.Contains(c.list("--period"), "..")
}

func (c command) operands() []string {
	end := slices.IndexFunc(c, func(word string) bool { return strings.HasPrefix(word, "--") })
	if end < 0 {
		end = len(c)
	}
	return c[2:end]
}

func (c command) values(flag string) (values []string) {
	for i, word := range c[:len(c)-1] {
		if word == flag {
			values = append(values, c[i+1])
		}
	}
	return values
}

// list returns the values of a flag that takes lists, with commas.
func (c command) list(flag string) string { return strings.Join(c.values(flag), ",") }

// items is list as a slice, which is nil without the flag.
func (c command) items(flag string) []string {
	if !c.has(flag) {
		return nil
	}
	return strings.Split(c.list(flag), ",")
}

func ids(words []string) (all []tree.ID) {
	for _, word := range words {
		if id, err := strconv.ParseInt(strings.TrimPrefix(word, "id:"), 10, 64); err == nil {
			all = append(all, tree.ID(id))
		}
	}
	return all
}

// remedy returns the action of the console that is the same as the command, if there is one.
func (c command) remedy() tree.Remedy {
	r := tree.Remedy{Skip: c.values("--skip"), Rerun: c.has("--rerun"), Replace: c.has("--replace"), Downstream: c.has("--downstream")}
	switch trees := ids(c.values("--tree")); c.name() {
	case "dlq retry":
		r.Action, r.Jobs = tree.RemedyRetry, ids(c.operands())
		if len(trees) == 1 {
			r.Tree = trees[0]
		}
	case "tree rerun":
		r.Action, r.Tree, r.From = tree.RemedyRerun, ids(c.operands())[0], c.list("--from")
	case "schedule backfill":
		r.Action, r.Schedule, r.Periods = tree.RemedyBackfill, c[2], c.items("--period")
	}
	if !slices.Equal(r.Command(), c.without("--dry-run")) {
		return tree.Remedy{}
	}
	return r
}
