package deadletter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/tree"
)

// MaxFilterCauses is the maximum number of causes that a filter names.
const MaxFilterCauses = 100

// resolvedCauses is what the ids in a filter's Causes stood for at one moment. An operation resolves them once, because
// its own changes alter the clusters. A bulk operation stores this with its filter.
type resolvedCauses struct {
	IDs          []string    `json:"ids"`
	HiddenQueues []string    `json:"hidden_queues,omitempty"`
	Rules        []causeRule `json:"rules,omitempty"` // a dead letter must match one
}

// causeRule selects the dead letters of one cause.
type causeRule struct {
	ID    string     `json:"id"`
	Scope causeScope `json:"scope"`
	// The dead letter has one of the fingerprints, or its error matches one of the patterns.
	Fingerprints []string `json:"fingerprints"`
	Patterns     []string `json:"patterns,omitempty"`
	Status       *string  `json:"status,omitempty"` // the error's status code; "": none; nil: any

	Hidden *hiddenCause `json:"hidden,omitempty"` // in place of Fingerprints
}

// normalizeCauses validates the ids and writes them as [DeadCauses] does.
func (f *DeadFilter) normalizeCauses() error {
	if len(f.ExcludeCauses) == 0 {
		f.ExcludeCauses = nil
	}
	return cmp.Or(normalizeCauseIDs(&f.Causes, &f.causes), normalizeCauseIDs(&f.ExcludeCauses, &f.excludedCauses))
}

// normalizeCauseIDs also forgets what the ids stood for, if they have changed.
func normalizeCauseIDs(list *[]string, resolved **resolvedCauses) error {
	if len(*list) > MaxFilterCauses {
		return fmt.Errorf("%w: it names %d causes; the limit is %d", jobsql.ErrBadFilter, len(*list), MaxFilterCauses)
	}
	ids := slices.Clone(*list)
	for i, id := range ids {
		normal, ok := cause.NormalizeID(id)
		if !ok {
			return fmt.Errorf("%w: invalid cause %q: expected an id from the list of causes, such as 3fa9c2d1 or 3fa9c2d1-503",
				jobsql.ErrBadFilter, clip.String(id, 64))
		}
		ids[i] = normal
	}
	if *list = ids; *resolved != nil && (ids == nil || !slices.Equal((*resolved).IDs, ids)) {
		*resolved = nil
	}
	return nil
}

// Prepare validates f and resolves its causes, unless they are resolved. Every use of f then selects by the same
// definition of them. It reads like [DeadCauses], and not at all if f names no causes. Errors: [jobsql.ErrBadFilter].
func Prepare(ctx context.Context, db *pgdb.DB, f *DeadFilter) error {
	if err := f.normalize(); err != nil || (f.Causes == nil || f.causes != nil) && (f.ExcludeCauses == nil || f.excludedCauses != nil) {
		return err
	}
	if all, ok := ctx.Value(classesKey{}).(*catalog); ok {
		f.resolveCauses(all)
		return nil
	}
	return db.Read(ctx, func(tx pgx.Tx) error {
		c, _, err := requestCatalog(ctx, db, tx)
		if err == nil {
			f.resolveCauses(c)
		}
		return err
	})
}

// PrepareUntilNow is [Prepare], and also narrows f to the dead letters that match now, and fixes the meaning of its Where.
func PrepareUntilNow(ctx context.Context, db *pgdb.DB, f *DeadFilter) error {
	if err := Prepare(ctx, db, f); err != nil {
		return err
	}
	now, err := Now(ctx, db)
	f.limitToBefore(now)
	if err == nil && len(f.Where) > 0 {
		err = db.Read(ctx, func(tx pgx.Tx) error { return f.pinWhere(ctx, db, tx) })
	}
	if err == nil {
		f.firstMatches, err = Matches(ctx, db, *f)
	}
	return err
}

// resolveCauses resolves the lists of causes that are not yet resolved.
func (f *DeadFilter) resolveCauses(c *catalog) {
	if f.Causes != nil && f.causes == nil {
		f.causes = c.resolve(f.Causes)
	}
	if f.ExcludeCauses != nil && f.excludedCauses == nil {
		f.excludedCauses = c.resolve(f.ExcludeCauses)
	}
}

// UnknownCauses returns the selected and excluded causes of a prepared filter that no dead letter had.
func UnknownCauses(f DeadFilter) []string {
	return slices.DeleteFunc(slices.Concat(f.Causes, f.ExcludeCauses), func(id string) bool {
		return f.causes.has(id) || f.excludedCauses.has(id)
	})
}

func (r *resolvedCauses) has(id string) bool {
	return r != nil && slices.ContainsFunc(r.Rules, func(rule causeRule) bool { return rule.ID == id })
}

func (c *catalog) resolve(ids []string) *resolvedCauses {
	out := &resolvedCauses{IDs: slices.Clone(ids), HiddenQueues: c.hiddenQueues}
	for _, id := range ids {
		causeID, variant := cause.CutVariant(id)
		cluster, status, _ := cause.SplitID(causeID)
		class := cmp.Or(c.byID[cluster], c.parts[cluster])
		if class == nil || status != "" && !class.hasStatus || variant != nil && class.scope != scopeText { // a variant would reveal hidden text
			continue
		}
		rule := causeRule{ID: id, Scope: class.scope, Fingerprints: class.fingerprints, Hidden: class.hidden}
		rule.Patterns = pgdb.Column(class.patterns, (*regexp.Regexp).String)
		if class.hasStatus {
			rule.Status = &status
		}
		out.Rules = append(out.Rules, rule)
	}
	return out
}

// hasPatterns reports whether the causes include fingerprints that are not listed.
func (r *resolvedCauses) hasPatterns() bool {
	return slices.ContainsFunc(r.Rules, func(rule causeRule) bool { return len(rule.Patterns) > 0 })
}

// readsErrors reports whether there are causes that do not consist of whole groups.
func (r *resolvedCauses) readsErrors() bool {
	return r != nil && (r.hasPatterns() || hasVariants(r.IDs) ||
		slices.ContainsFunc(r.Rules, func(rule causeRule) bool { return rule.Status != nil }))
}

func hasVariants(ids []string) bool { return strings.Contains(strings.Join(ids, ""), ":") }

// exclusion selects the dead letters that condition does not, including those without an error.
func (r *resolvedCauses) exclusion(prefix string, readErrors bool) sq.Sqlizer {
	return sq.ConcatExpr("(", r.condition(prefix, readErrors), ") IS NOT TRUE")
}

// condition selects the dead letters of the causes. prefix qualifies the columns. Without readErrors it uses only the
// columns of a group, and selects every group that may have such dead letters.
func (r *resolvedCauses) condition(prefix string, readErrors bool) sq.Sqlizer {
	if r == nil {
		return unresolved{}
	}
	anyRule := sq.Or{} // false if empty
	for _, rule := range r.Rules {
		all := sq.And{sq.Expr("("+prefix+"reason = ?) = ?", string(tree.ReasonFailFast), rule.Scope == scopeFailFast)}
		if rule.Scope != scopeFailFast && len(r.HiddenQueues) > 0 {
			all = append(all, sq.Expr("("+prefix+"queue = ANY (?::text[])) = ?", r.HiddenQueues, rule.Scope == scopeHidden))
		}
		listed := sq.Expr(prefix+"fingerprint = ANY (?::text[])", rule.Fingerprints)
		switch h := rule.Hidden; {
		case h != nil:
			all = append(all, sq.Eq{prefix + "queue": h.Queue, prefix + "kind": h.Kind, prefix + "reason": string(h.Reason)})
		case len(rule.Patterns) == 0:
			all = append(all, listed)
		case readErrors: // no index applies, and a subquery is hashed even in a generic plan
			listed = sq.Expr(prefix+"fingerprint IN (SELECT unnest(?::text[]))", rule.Fingerprints)
			all = append(all, sq.Or{listed, sq.Expr("d.error ~ ANY (?::text[])", rule.Patterns)})
		}
		if readErrors && rule.Status != nil {
			all = append(all, sq.ConcatExpr(errorStatus(), sq.Expr(" = ?", *rule.Status)))
		}
		if _, variant := cause.CutVariant(rule.ID); readErrors && variant != nil {
			all = append(all, hasVariant(variant))
		}
		anyRule = append(anyRule, all)
	}
	return anyRule
}

// unresolved fails a statement whose filter was not prepared, which would otherwise select too much.
type unresolved struct{}

// ToSql implements [sq.Sqlizer].
func (unresolved) ToSql() (string, []any, error) { //nolint:revive,staticcheck // the interface has this name
	return "", nil, errors.New("coppice: internal error: the filter's causes were not resolved")
}
