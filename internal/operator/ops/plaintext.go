package ops

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine/schedule/scheduletype"
	"github.com/coppicehq/coppice/internal/store/base/payload"
	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	schedules "github.com/coppicehq/coppice/internal/store/schedule"
	"github.com/coppicehq/coppice/internal/store/upkeep/rekey"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/store/storetype"
	"github.com/coppicehq/coppice/tree"
)

// PlaintextError is the refusal of a [PlaintextGuard]. Each front end adds how to give it the keys.
type PlaintextError struct {
	Encrypted string // what shows that the application encrypts, as a clause
}

func (e *PlaintextError) Error() string {
	return e.Encrypted + ", and without keys this would store plaintext"
}

// PlaintextGuard keeps a front end that has no keys from storing plaintext among encrypted jobs. Its checks return a [*PlaintextError] or nil.
// They read nothing if the store has a codec, and refuse nothing that they cannot read, since a role may only be allowed to insert.
// The zero value is ready to use, and is safe for concurrent use.
//
// Edits and completions by hand need no guard, because their protocols refuse plaintext for an encrypted job.
type PlaintextGuard struct {
	Allow bool // the operator has said that plaintext may be stored

	mu      sync.Mutex
	answers map[nodeQueue]answer
}

type nodeQueue struct {
	node  *pgxpool.Pool
	queue string
}

// answer says whether the recent jobs of a queue were encrypted.
type answer struct {
	encrypted bool
	expires   time.Time
}

const (
	// An answer is reused for a hundred times as long as it took to read, within these bounds.
	shortestReuse, longestReuse = time.Second, time.Minute
	maxAnswers                  = 10_000
)

func (g *PlaintextGuard) applies(st *store.Store) bool {
	return !g.Allow && !pgdb.Of(st).Cipher().HasCodec()
}

// CheckQueues checks an insert into some queues.
func (g *PlaintextGuard) CheckQueues(ctx context.Context, st *store.Store, queues ...string) error {
	return g.check(ctx, st, func(*pgdb.DB) []string { return queues })
}

// CheckPlan checks the insert of a plan. Args that are already encrypted need no keys.
func (g *PlaintextGuard) CheckPlan(ctx context.Context, st *store.Store, plan *tree.Plan) error {
	isPlain := func(s tree.Spec) bool { return !payload.IsEncrypted(s.Args) }
	if !g.applies(st) || !slices.ContainsFunc(plan.Specs, isPlain) {
		return nil
	}
	return g.CheckQueues(ctx, st, plan.Queues()...)
}

// CheckSignal checks the payload of a signal to some jobs.
func (g *PlaintextGuard) CheckSignal(ctx context.Context, st *store.Store, d storetype.Delivery, to ...tree.ID) error {
	if raw, _ := validate.Encode(d.Payload); len(raw) == 0 || string(raw) == "null" {
		return nil
	}
	return g.check(ctx, st, func(node *pgdb.DB) []string {
		queues, _ := rekey.QueuesOf(ctx, node, to)
		return queues
	})
}

// CheckTrigger checks the values that a trigger gives to the params of a schedule.
func (g *PlaintextGuard) CheckTrigger(ctx context.Context, st *store.Store, s scheduletype.Schedule, values map[string]string) error {
	if len(values) == 0 || !g.applies(st) {
		return nil
	}
	return g.checkSchedule(ctx, st, s.Definition, s.Queues)
}

// CheckDefinition checks the args and defaults that a schedule gains. For a new schedule, before is the zero value.
func (g *PlaintextGuard) CheckDefinition(ctx context.Context, st *store.Store, before, after scheduletype.Definition) error {
	if !g.applies(st) {
		return nil
	}
	old := payloadsOf(before)
	isNewPlaintext := func(value string) bool { return !payload.IsEncrypted([]byte(value)) && !slices.Contains(old, value) }
	_, plan, invalid := treedoc.PlanJob(after.Document)
	if invalid != nil || !slices.ContainsFunc(payloadsOf(after), isNewPlaintext) {
		return nil //nolint:nilerr // the change itself reports an invalid document
	}
	return g.checkSchedule(ctx, st, before, plan.Queues())
}

// CheckUpdate is [PlaintextGuard.CheckDefinition] for the edit of a stored schedule.
func (g *PlaintextGuard) CheckUpdate(ctx context.Context, st *store.Store, name string, edit func(*scheduletype.Definition) error, by store.By) error {
	if !g.applies(st) {
		return nil
	}
	var before, after scheduletype.Definition // unlike those of the preview, these are not redacted
	_, failed := schedules.PreviewUpdate(ctx, pgdb.Of(st), name, func(def *scheduletype.Definition) error {
		before = *def
		before.Params = slices.Clone(def.Params)
		err := edit(def)
		after = *def
		return err
	}, by)
	if failed != nil {
		return failed
	}
	return g.CheckDefinition(ctx, st, before, after)
}

// checkSchedule also looks at the stored definition, since the schedule may have no runs yet.
func (g *PlaintextGuard) checkSchedule(ctx context.Context, st *store.Store, stored scheduletype.Definition, queues []string) error {
	if slices.ContainsFunc(payloadsOf(stored), func(value string) bool { return payload.IsEncrypted([]byte(value)) }) {
		return &PlaintextError{Encrypted: fmt.Sprintf("the schedule %s is encrypted", stored.Name)}
	}
	return g.CheckQueues(ctx, st, queues...)
}

// payloadsOf returns the values of a definition that keys would encrypt.
func payloadsOf(def scheduletype.Definition) (values []string) {
	for _, p := range def.Params {
		if p.Default != nil && *p.Default != "" {
			values = append(values, *p.Default)
		}
	}
	root, err := treedoc.Parse(def.Document)
	if err != nil {
		return values
	}
	for _, job := range root.All() {
		if args, err := json.Marshal(job.Args); err == nil && job.Args != nil { // without white space
			values = append(values, string(args))
		}
	}
	return values
}

// check looks at the queues that a function returns for each node.
func (g *PlaintextGuard) check(ctx context.Context, st *store.Store, queuesOn func(node *pgdb.DB) []string) error {
	if !g.applies(st) {
		return nil
	}
	found, _ := Each(ctx, &Session{Store: st}, func(node *Session) ([]string, error) {
		return g.encryptedAmong(ctx, node.db(), queuesOn(node.db())), nil
	})
	if queues := slices.Concat(found...); len(queues) > 0 {
		return &PlaintextError{Encrypted: fmt.Sprintf("the recent jobs of queue %s are encrypted", slices.Min(queues))}
	}
	return nil
}

// encryptedAmong returns the queues whose recent jobs on a node are encrypted. If it cannot read them, the last answer stands.
func (g *PlaintextGuard) encryptedAmong(ctx context.Context, node *pgdb.DB, queues []string) (encrypted []string) {
	began := time.Now()
	var stale []string
	g.mu.Lock()
	for _, queue := range queues {
		last := g.answers[nodeQueue{node.Pool(), queue}]
		if last.encrypted {
			encrypted = append(encrypted, queue)
		}
		if !began.Before(last.expires) {
			stale = append(stale, queue)
		}
	}
	g.mu.Unlock()
	if len(stale) == 0 {
		return encrypted
	}
	found, err := rekey.EncryptedQueues(ctx, node, stale)
	if err == nil {
		encrypted = append(pgdb.Without(encrypted, func(queue string) bool { return slices.Contains(stale, queue) }), found...)
	} else if ctx.Err() != nil { // one caller's impatience says nothing about the database
		return encrypted
	}
	expires := time.Now().Add(min(max(100*time.Since(began), shortestReuse), longestReuse))
	if err != nil && !pgdb.IsPermissionDenied(err) {
		expires = time.Now().Add(shortestReuse)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.answers == nil || len(g.answers) > maxAnswers {
		g.answers = map[nodeQueue]answer{}
	}
	for _, queue := range stale {
		g.answers[nodeQueue{node.Pool(), queue}] = answer{slices.Contains(encrypted, queue), expires}
	}
	return encrypted
}
