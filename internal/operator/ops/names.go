package ops

import (
	"context"
	"slices"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/store/inspect/browse"
)

// Names is [browse.FindNames] for all nodes. It fails if one is down, because that may have the names.
func (s *Session) Names(ctx context.Context, of browse.NameType, names []string) (out browse.NameMatches, err error) {
	if len(names) == 0 {
		return out, nil
	}
	parts, err := Each(ctx, s, func(node *Session) (browse.NameMatches, error) { return browse.FindNames(ctx, node.db(), of, names) })
	if err != nil {
		return out, err
	}
	out = parts[0]
	for _, part := range parts[1:] {
		out.Unknown = slices.DeleteFunc(out.Unknown, func(name string) bool { return !slices.Contains(part.Unknown, name) })
		out.Known, out.Partial = pgdb.Union(out.Known, part.Known), out.Partial || part.Partial
	}
	return out, s.Incomplete()
}
