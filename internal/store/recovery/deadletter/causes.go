package deadletter

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	sq "github.com/Masterminds/squirrel"
	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/jobsql"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/internal/util/cause"
	"github.com/coppicehq/coppice/internal/util/headline"
	"github.com/coppicehq/coppice/tree"
)

// Bounds of [DeadCauses].
const (
	MaxDeadCauses = 1_000  // causes that it returns
	CauseEntries  = 25_000 // dead letters that it examines for status codes and trees
)

// With more than manyMatches, nearly all figures that need examining are estimates anyway, so fewer are examined.
const (
	manyMatches        = 10 * CauseEntries
	manyMatchesEntries = 4_000
	statusEntries      = 1_200 // of a cause with status codes, to find a code that 1% have
)

// comparedErrors is about how many errors of a cause are compared to find what they have in common.
const comparedErrors = 8

// DeadCause summarizes the dead letters whose errors have the same cause. dlq.Cause documents the fields.
type DeadCause struct {
	ID, Template, Status string
	Count                int64
	Estimated            bool
	Trees                int64
	MoreTrees            bool
	Queues, Kinds        []string
	Reasons              []tree.Reason
	First, Last          time.Time
	FirstAge, LastAge    time.Duration
	Sample               tree.ID
	Error, Headline      string
	Common               string
	Kept                 int64
}

// DeadCauseList is the result of [DeadCauses]. dlq.Causes documents the fields.
type DeadCauseList struct {
	Causes       []DeadCause
	Total, Other int64
	More         bool
}

// DeadCauses counts the dead letters that match f by cause, largest first, in one snapshot (docs/internals/dead-letters.md,
// Causes). limit is 1 to MaxDeadCauses; zero means that maximum. It counts groups like [DeadGroups], and then examines a
// bounded number of dead letters. It takes no locks. Errors: [jobsql.ErrBadFilter].
func DeadCauses(ctx context.Context, db *pgdb.DB, f DeadFilter, limit int) (list *DeadCauseList, err error) {
	err = ScanCauses(ctx, db, f, limit, func(s *CauseScan) error {
		list = new(s.DeadCauseList)
		return nil
	})
	return list, err
}

// ScanCauses is [DeadCauses], and calls examine within its snapshot.
func ScanCauses(ctx context.Context, db *pgdb.DB, f DeadFilter, limit int, examine func(*CauseScan) error) (err error) {
	if limit <= 0 || limit > MaxDeadCauses {
		limit = MaxDeadCauses
	}
	if err = f.normalize(); err == nil {
		err = db.Read(ctx, func(tx pgx.Tx) error {
			s := &CauseScan{DB: db, Tx: tx, f: &f}
			if err := s.read(ctx, limit); err != nil {
				return err
			}
			return examine(s)
		})
	}
	if err != nil {
		return fmt.Errorf("list causes of dead letters: %w", err)
	}
	return nil
}

func (s *CauseScan) read(ctx context.Context, limit int) error {
	db, tx, f, list := s.DB, s.Tx, s.f, &s.DeadCauseList
	c, reused, err := requestCatalog(ctx, db, tx)
	if err != nil {
		return err
	}
	groups := c.groups
	if f.All = false; reused || !f.IsZero() {
		f.resolveCauses(c)
		if err := readDeadTx(ctx, db, tx, f, false, f.sampleGroups, pgdb.ScanRows(&groups, pgx.RowToStructByPos[sampledGroup])); err != nil {
			return err
		}
	}
	s.c, s.groups = c, groups
	if len(groups) == 0 {
		return nil
	}
	indexed := f.selectsWholeGroups() || f.narrow() || groups[0].Total <= CauseEntries
	parts, err := queryPlanned[groupPart](ctx, s, indexed, f.examineGroups(c, groups))
	if err != nil {
		return err
	}
	all, others := c.count(groups, parts)
	list.Causes, list.More = all[:min(limit, len(all))], len(all) > limit
	list.Total, list.Other = groups[0].Total, groups[0].Total
	for _, listed := range list.Causes {
		list.Other = max(list.Other-listed.Count, 0) // estimates are rounded
	}
	return readSamples(ctx, db, tx, list.Causes, others)
}

// groupPart is the examined dead letters of a group that have one status code.
type groupPart struct {
	Fingerprint, Queue, Kind string
	Reason                   tree.Reason
	Status                   string
	Count                    int64
	Roots                    []int64
	First, Last              time.Time
	Sample                   tree.ID
	Kept                     int64
	Others                   []int64 // a few at random
}

// examineGroups selects the parts of the groups from about CauseEntries matches. For whole groups, see groupEnds. Otherwise
// it reads the matches like [PlanDelete], or scans them for a random sample. It takes no locks.
func (f *DeadFilter) examineGroups(c *catalog, groups []sampledGroup) sq.SelectBuilder {
	const columns = groupOfD + ", d.id, d.root_id, d.failed_at, d.error, d.kept"
	withStatus := []string{}
	for i := range groups {
		if class := c.classOf(&groups[i]); class != nil && class.hasStatus {
			withStatus = append(withStatus, groups[i].Fingerprint)
		}
	}
	// Ask for no more than match, or the scan would read all other rows in search of one more.
	rows := f.selectSample(int(min(groups[0].Total, CauseEntries)), columns)
	if f.selectsWholeGroups() {
		rows = c.groupEnds(groups, columns)
	} else if total := groups[0].Total; total > CauseEntries {
		rows = f.withQueueAndTimes(f.selectFrom(columns)).Where(inSample(CauseEntries / float64(total)))
	}
	status := sq.ConcatExpr(sq.Expr("CASE WHEN d.fingerprint = ANY (?::text[]) THEN ", withStatus), errorStatus(), " ELSE '' END")
	return sq.Select(groupOfD).Column(status).
		Column("count(*), array_agg(DISTINCT d.root_id), min(d.failed_at), max(d.failed_at), max(d.id), count(*) FILTER (WHERE d.kept)").
		Column("(array_agg(d.id ORDER BY hashint8(d.id)))[:4]").
		FromSelect(rows, "d").GroupBy("1, 2, 3, 4, 5")
}

// groupEnds selects dead letters from both ends of each group. Small groups are read whole, and the large ones share
// the rest of CauseEntries equally. A group of one is left out, because its sample is known. Among manyMatches, so are
// the small groups of a cause that is extrapolated. A large group with status codes is sampled at random, since a code may
// have occurred only briefly.
func (c *catalog) groupEnds(groups []sampledGroup, columns string) sq.SelectBuilder {
	left, small := int64(CauseEntries), int64(0)
	if total := groups[0].Total; total > manyMatches {
		if left = manyMatchesEntries; unread(groups) > 0 {
			small = total / manyMatchesEntries
		}
	}
	groups = slices.DeleteFunc(slices.Clone(groups), func(g sampledGroup) bool {
		class := c.classOf(&g)
		return g.Count == 1 || g.Count < small && (class == nil || class.patterns != nil)
	})
	left = max(left, 2*int64(len(groups))) // the first and the last of each
	slices.SortFunc(groups, func(a, b sampledGroup) int { return cmp.Compare(a.Count, b.Count) })
	withStatus := map[*errorClass]float64{}
	for _, g := range groups {
		if class := c.classOf(&g); class != nil && class.hasStatus {
			withStatus[class] += float64(g.Count)
		}
	}
	var random groupSample
	var names [4][]string
	shares := make([]int64, len(groups))
	for i, g := range groups {
		shares[i] = min(g.Count, left/int64(len(groups)-i))
		left -= shares[i]
		if all := withStatus[c.classOf(&g)]; all > 0 && shares[i] < g.Count {
			rate := max(float64(shares[i]-2)/float64(g.Count), float64(min(statusEntries, CauseEntries/2/len(withStatus)))/all)
			random.Add(g.Fingerprint, g.Queue, g.Kind, string(g.Reason), g.Count, rate)
			shares[i] = 2
		}
		for j, name := range []string{g.Fingerprint, g.Queue, g.Kind, string(g.Reason)} {
			names[j] = append(names[j], name)
		}
	}
	end := `(SELECT ` + columns + ` FROM {s}.dead_jobs d WHERE ` + oneGroup + ` ORDER BY `
	ends := sq.Select("d.*").
		FromSelect(sq.Select().Column(`unnest(?::text[]) AS fingerprint, unnest(?::text[]) AS queue, unnest(?::text[]) AS kind,
			unnest(?::text[]) AS reason, unnest(?::bigint[]) AS n`, names[0], names[1], names[2], names[3], shares), "g").
		JoinClause(`CROSS JOIN LATERAL (` + end + groupOfD + `, d.failed_at, d.id LIMIT g.n / 2)
			UNION ALL ` + end + groupBackward + ` LIMIT g.n - g.n / 2)) d`)
	if random.IsEmpty() {
		return ends
	}
	return ends.SuffixExpr(sq.ConcatExpr("UNION ", random.Select(columns)))
}

// causeSum accumulates a cause.
type causeSum struct {
	DeadCause
	count         float64
	roots         map[int64]bool
	others        []int64
	queues, kinds map[string]float64
	reasons       map[tree.Reason]float64
}

// count adds the groups up by cause, largest first. A group that was examined in part is divided among status codes as
// that part is, and the groups that were not read are divided among causes as the random ones are. It also returns a few dead letters
// of each cause, by its ID.
func (c *catalog) count(groups []sampledGroup, parts []groupPart) ([]DeadCause, map[string][]int64) {
	partsOf := map[[4]string][]groupPart{}
	for _, p := range parts {
		key := [4]string{p.Fingerprint, p.Queue, p.Kind, string(p.Reason)}
		partsOf[key] = append(partsOf[key], p)
	}
	notRead, ofRandom := unread(groups), randomWeight(groups)
	sums := map[string]*causeSum{}
	for i := range groups {
		g := &groups[i]
		class := c.classOf(g)
		if class == nil {
			continue
		}
		own := partsOf[[4]string{g.Fingerprint, g.Queue, g.Kind, string(g.Reason)}]
		if own == nil {
			own = []groupPart{{Status: cause.Status(g.Error), Count: 1, Roots: []int64{g.Root}, First: g.First, Last: g.Last, Sample: g.Sample, Kept: g.Kept}}
		}
		var examined int64
		for _, p := range own {
			examined += p.Count
		}
		weight := float64(g.Count) / float64(examined)
		if g.Random && class.matches(g.Error) {
			weight *= ofRandom
		}
		for _, p := range own {
			sum := sumOf(sums, class, p)
			sum.add(g, p, float64(p.Count)*weight)
			if !class.hasStatus && g.First.Before(sum.First) {
				sum.First = g.First
			}
			if !class.hasStatus && g.Last.After(sum.Last) {
				sum.Last = g.Last
			}
			extrapolated := notRead > 0 && class.patterns != nil
			sum.Estimated = sum.Estimated || extrapolated || class.hasStatus && examined < g.Count
			sum.MoreTrees = sum.MoreTrees || extrapolated || examined < g.Count
		}
	}
	out := make([]DeadCause, 0, len(sums))
	others := map[string][]int64{}
	for _, sum := range sums {
		others[sum.ID] = sum.others
		sum.Count, sum.Trees = int64(math.Round(sum.count)), int64(len(sum.roots))
		sum.Queues, sum.Kinds, sum.Reasons = mostFrequentFirst(sum.queues), mostFrequentFirst(sum.kinds), mostFrequentFirst(sum.reasons)
		out = append(out, sum.DeadCause)
	}
	slices.SortFunc(out, func(a, b DeadCause) int { return cmp.Or(cmp.Compare(b.Count, a.Count), strings.Compare(a.ID, b.ID)) })
	return out, others
}

// randomWeight returns how many dead letters each one in a random group stands for.
func randomWeight(groups []sampledGroup) float64 {
	var inRandom int64
	for _, g := range groups {
		if g.Random {
			inRandom += g.Count
		}
	}
	return 1 + float64(unread(groups))/float64(max(inRandom, 1))
}

// sumOf returns the sum that a part belongs to, and adds it to sums if it is new.
func sumOf(sums map[string]*causeSum, class *errorClass, p groupPart) *causeSum {
	if !class.hasStatus {
		p.Status = ""
	}
	id := cause.JoinID(class.id, p.Status)
	if sums[id] == nil {
		sums[id] = &causeSum{
			DeadCause: DeadCause{ID: id, Template: cause.WithStatus(class.template, p.Status), Status: p.Status, First: p.First},
			roots:     map[int64]bool{}, queues: map[string]float64{}, kinds: map[string]float64{}, reasons: map[tree.Reason]float64{},
		}
	}
	return sums[id]
}

func (s *causeSum) add(g *sampledGroup, p groupPart, n float64) {
	s.count += n
	s.Kept += p.Kept // not extrapolated: operators keep particular dead letters
	s.queues[g.Queue] += n
	s.kinds[g.Kind] += n
	s.reasons[g.Reason] += n
	for _, root := range p.Roots {
		s.roots[root] = true
	}
	if len(s.others) < comparedErrors {
		s.others = append(append(s.others, int64(p.Sample)), p.Others...)
	}
	if p.First.Before(s.First) {
		s.First = p.First
	}
	if s.Sample == 0 || p.Last.After(s.Last) {
		s.Last, s.Sample = p.Last, p.Sample
	}
}

func mostFrequentFirst[T ~string](counts map[T]float64) []T {
	return slices.SortedFunc(maps.Keys(counts), func(a, b T) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
}

// samplesSQL reads the errors of dead letters, using dead_jobs_pkey. It takes no locks.
var samplesSQL = `SELECT d.id, coalesce(` + jobsql.RedactText("d.error", "d.queue") + `, ''), now()
	FROM unnest($1::bigint[]) AS u(id) CROSS JOIN LATERAL (SELECT * FROM {s}.dead_jobs d WHERE d.id = u.id OFFSET 0) d`

// readSamples fills in the errors and the ages. others has further dead letters of each cause.
func readSamples(ctx context.Context, db *pgdb.DB, tx pgx.Tx, causes []DeadCause, others map[string][]int64) error {
	type sample struct {
		ID    int64
		Error string
		Now   time.Time
	}
	var ids []int64
	for _, c := range causes {
		ids = append(append(ids, int64(c.Sample)), others[c.ID]...)
	}
	samples, err := queryRows[sample](ctx, db, tx, sq.Expr(samplesSQL, pgdb.SortedUnique(ids)))
	if err != nil {
		return err
	}
	byID := map[int64]sample{}
	for _, s := range samples {
		byID[s.ID] = s
	}
	for i := range causes {
		c := &causes[i]
		s := byID[int64(c.Sample)]
		c.Error, c.FirstAge, c.LastAge = s.Error, max(s.Now.Sub(c.First), 0), max(s.Now.Sub(c.Last), 0)
		c.Headline = headline.Of(s.Error)
		c.Common = headline.Common(c.Headline, pgdb.Column(others[c.ID], func(id int64) string { return headline.Of(byID[id].Error) })...)
	}
	return nil
}
