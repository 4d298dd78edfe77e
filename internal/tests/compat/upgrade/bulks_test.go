package upgrade_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// operation is a paused bulk operation on the dead letters of a queue of its own, which [site.addLetters] has filled.
type operation struct {
	queue   string
	command string // with MAIL, POISON and CLOSED for the IDs of causes
	// changes has the states of the dead letters that the operation takes, and "gone" for those that it deletes. All others must stay dead.
	changes map[string]string
}

// to returns the changes that give some dead letters one state.
func to(state, names string) map[string]string {
	changes := map[string]string{}
	for name := range strings.FieldsSeq(names) {
		changes[name] = state
	}
	return changes
}

// The operations that are paused halfway.
const (
	halfDelete = "half-delete"
	halfRetry  = "half-retry"
)

// operations has every form in which a filter or an option is stored.
func operations() []operation {
	const gone, ready = "gone", "ready"
	return []operation{
		{"delete-all", "dlq delete", to(gone, "mail1 mail2 poison1 poison2 orphan")},
		{"delete-kind", "dlq delete --kind mail", to(gone, "mail1 mail2")},
		{"delete-kinds", "dlq delete --kind mail --kind part", to(gone, "mail1 mail2 orphan")},
		{"delete-cause", "dlq delete --cause POISON", to(gone, "poison1 poison2")},
		{"delete-variant", "dlq delete --cause CLOSED", to(gone, "mail1")},
		{"delete-exclude", "dlq delete --exclude-cause MAIL", to(gone, "poison1 poison2 orphan")},
		{"delete-orphans", "dlq delete --orphans", to(gone, "orphan")},
		{"delete-tag", "dlq delete --tag site2", to(gone, "mail2 poison2")},
		{"delete-subject", "dlq delete --subject user:1", to(gone, "mail1 poison1")},
		{"delete-impact", "dlq delete --impact blocking", to(gone, "mail2 poison2")},
		{"delete-unkept", "dlq delete --kept=false --kind mail", to(gone, "mail2")},
		{"delete-text", "dlq delete --text UNSUPPORTED", to(gone, "poison1 poison2")},
		{"delete-args", `dlq delete --args {"site":2}`, to(gone, "mail2 poison2")},
		{"delete-where", "dlq delete --where args.site=1 --where error~unsupported", to(gone, "poison1")},
		{"delete-where-cause", "dlq delete --where args.site=2 --exclude-cause POISON", to(gone, "mail2")},
		{"delete-edited", "dlq delete --where args.site=1", to(gone, "mail1 poison1")}, // an edit makes mail2 match during the pause
		{halfDelete, "dlq delete --rate 1 --where args.site>0", to(gone, "mail1 mail2 poison1 poison2")},

		{"retry-kind", "dlq retry --kind mail", to(ready, "mail1 mail2")},
		{"retry-variant", "dlq retry --cause CLOSED", to(ready, "mail1")},
		{"retry-where", "dlq retry --where args.site=2 --delay 3650d", to("scheduled", "mail2 poison2")},
		{"retry-strict", "dlq retry --kind poison --strict", to(ready, "poison1 poison2")},
		{"retry-undone", "dlq retry --kind poison --allow-undone --release", to(ready, "poison1 poison2")},
		{"retry-reopen", "dlq retry --orphans --reopen --release", to(ready, "orphan")},
		{"retry-detach", "dlq retry --orphans --detach", to(ready, "orphan")},
		// A newer job has the ref of mail1 from before the start, when the fields are compared. Another takes its key during the pause.
		{"retry-key", "dlq retry --kind mail --skip-superseded", map[string]string{"mail1": "cancelled", "mail2": ready}},
		{"retry-field", "dlq retry --kind mail --superseded-by args.ref", map[string]string{"mail1": "cancelled", "mail2": ready}},
		{halfRetry, "dlq retry --rate 1 --tag site --priority 3", to(ready, "mail1 mail2 poison1 poison2")},
	}
}

// failingProgram gives each kind a cause of its own, and that of the mails two variants.
const failingProgram = `case $(cat) in
*mail1*) echo '{"code":"refused","detail":"account_closed"}' ;;
*mail2*) echo '{"code":"refused","detail":"bank_offline"}' ;;
*poison*) echo unsupported format ;;
*orphan*) echo no such part ;;
*) exit 0 ;;
esac >&2
exit 65`

// storedBulks is what the users of the seeded database know.
type storedBulks struct {
	Letters    map[string]trees // the dead letters of each queue, by name
	Operations trees            // by queue
}

func (s site) insertBySQL(document string) string {
	s.t.Helper()
	return list[string](s.t, s.db.Pool, `SELECT coppice.insert_tree($1::text::json)::text`, document)[0]
}

// addLetters inserts jobs that will fail: a mail and a poison for each of the sites 1 and 2, and an orphan. Their names begin with prefix.
func (s site) addLetters(letters trees, queue, prefix string) {
	for _, kind := range []string{"mail", "poison"} {
		for _, site := range []int{1, 2} {
			name := fmt.Sprint(prefix, kind, site)
			letters[name] = s.insertBySQL(fmt.Sprintf(`{"kind": %q, "queue": %q, "args": {"name": %q, "site": %d, "ref": "%[2]s %[3]s"},
				"dedup_key": "%[2]s %[3]s", "tags": ["site", "site%[4]d"], "subject": "user:%[4]d", "origin": "site%[4]d"}`, kind, queue, name, site))
		}
	}
	root := s.insertBySQL(fmt.Sprintf(`{"kind": "whole", "queue": %q, "on_dead": "proceed",
		"children": [{"kind": "part", "queue": %[1]q, "args": "orphan"}]}`, queue))
	letters[prefix+"orphan"] = s.value(`id FROM coppice.jobs WHERE parent_id = ` + root)
}

// failLetters runs the jobs of all operations' queues.
func (s site) failLetters() {
	args := strings.Fields("work --until-idle --kind mail --kind poison --kind part --kind whole")
	for _, op := range operations() {
		args = append(args, "--queue", op.queue)
	}
	s.fails("", append(args, "--", "sh", "-c", failingProgram)...)
}

// causes returns what replaces the names of causes in commands.
func (s site) causes() *strings.Replacer {
	type cause struct {
		ID     string
		Varies []struct{ Variants []struct{ ID, Value string } }
	}
	of := func(kind string) cause {
		var found struct{ Causes []cause }
		require.NoError(s.t, json.Unmarshal([]byte(s.coppice("dlq causes --json --kind", kind)), &found))
		require.Len(s.t, found.Causes, 1, kind)
		return found.Causes[0]
	}
	mail := of("mail")
	closed := mail.Varies[0].Variants[0]
	require.Equal(s.t, "account_closed", closed.Value)
	return strings.NewReplacer("MAIL", mail.ID, "POISON", of("poison").ID, "CLOSED", closed.ID)
}

// startPaused starts a bulk operation that is stored in a table, and returns its ID.
func (s site) startPaused(table, command string) string {
	s.t.Helper()
	s.coppice(command + " --yes --no-wait")
	id := s.value(`max(id) FROM coppice.` + table)
	s.coppice("bulk pause", id)
	return id
}

// advance runs a paused operation with a low rate until it has begun, and pauses it again.
func (s site) advance(table, id string) {
	s.coppice("bulk resume", id)
	watcher := start(s.t, s.command(s.bin.coppice, "bulk", "watch", id))
	s.await(1, table+` WHERE done > 0 AND id = `+id)
	s.coppice("bulk pause", id)
	_ = watcher.Process.Kill() // unless the pause has ended it
}

// seedBulks leaves the [operations], and two bulk reruns. Each queue then gets more dead letters of the same kinds, which no operation may take.
func seedBulks(s site) any {
	k := storedBulks{map[string]trees{}, trees{}}
	s.coppice("reaper retention --yes --keep-audit forever --keep-errors 3650d")
	s.coppice("impact set site2 blocking")
	for _, op := range operations() {
		s.coppice("queue retention --yes --history 3650d", op.queue)
		k.Letters[op.queue] = trees{}
		s.addLetters(k.Letters[op.queue], op.queue, "")
	}
	s.failLetters()
	s.coppice("dlq keep", k.Letters["delete-unkept"]["mail1"])
	s.insertBySQL(`{"kind": "mail", "queue": "retry-field", "args": {"ref": "retry-field mail1"}, "delay": "3650d"}`)
	causes := s.causes()
	for _, op := range operations() {
		k.Operations[op.queue] = s.startPaused("bulks", causes.Replace(op.command)+" --queue "+op.queue)
		s.addLetters(k.Letters[op.queue], op.queue, "late-")
	}
	s.failLetters()
	seedBulkReruns(s, k)

	s.coppice(`dlq edit --yes --args {"site":1}`, k.Letters["delete-edited"]["mail2"])
	s.insertBySQL(`{"kind": "mail", "queue": "retry-key", "dedup_key": "retry-key mail1"}`)
	s.advance("bulks", k.Operations[halfDelete])
	s.advance("bulks", k.Operations[halfRetry])
	return k
}

// seedBulkReruns completes four trees of each of the kinds "skipping" and "half". One rerun skips a step, and the other is paused halfway. Both
// select three trees.
func seedBulkReruns(s site, k storedBulks) {
	s.coppice("queue retention default --yes --history 3650d")
	for n := range 4 {
		for _, kind := range []string{"skipping", "half"} {
			s.insertBySQL(fmt.Sprintf(`{"kind": %q, "args": {"n": %d}, "children": [{"kind": "load", "key": "load"},
				{"kind": "send", "key": "send", "after": ["load"]}]}`, kind, n))
		}
	}
	s.workOnReruns()
	k.Operations["skipping"] = s.startPaused("rerun_bulks", "tree rerun --where kind=skipping --where args.n>0 --skip send")
	k.Operations["half"] = s.startPaused("rerun_bulks", "tree rerun --where kind=half --where args.n>0 --from send --rate 1")
	s.advance("rerun_bulks", k.Operations["half"])
}

func (s site) workOnReruns() {
	s.coppice("work --until-idle --queue default --kind skipping --kind half --kind load --kind send -- true")
}

func requireEveryBulk(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	assert.Equal(t, len(operations()), count(t, pool, `bulks WHERE state = 'paused'`))
	const halfway = ` state = 'paused' AND done BETWEEN 1 AND matched - 1`
	for _, rows := range []string{
		`bulks WHERE kind = 'delete' AND` + halfway, `bulks WHERE kind = 'retry' AND` + halfway, `rerun_bulks WHERE` + halfway,
		`rerun_bulks WHERE state = 'paused' AND done = 0`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishBulks resumes every operation. Each must take exactly what it had selected.
func finishBulks(s site, known func(any)) {
	var k storedBulks
	known(&k)
	s.coppice("migrate up")
	before := s.states()
	s.coppice("reaper run")
	require.Equal(s.t, before, s.states(), "the operations are still paused")
	for _, id := range k.Operations {
		s.coppice("bulk resume", id)
	}
	for _, id := range k.Operations {
		s.coppice("bulk watch", id)
	}

	states := s.states()
	for _, op := range operations() {
		got, want := map[string]string{}, map[string]string{}
		for name, id := range k.Letters[op.queue] {
			got[name], want[name] = states[id], "dead"
			if got[name] == "" {
				got[name] = "gone"
			}
		}
		maps.Copy(want, op.changes)
		assert.Equal(s.t, want, got, "%s: %s", op.queue, op.command)
	}
	assert.Equal(s.t, 4, count(s.t, s.db.Pool, `jobs WHERE priority = 3 AND queue = $1`, halfRetry))
	assert.Equal(s.t, 1, count(s.t, s.db.Pool, `jobs WHERE kind = 'whole' AND queue = 'retry-reopen'`))
	assert.Equal(s.t, 1, count(s.t, s.db.Pool, `jobs WHERE kind = 'part' AND queue = 'retry-detach' AND parent_id IS NULL`))

	began := s.value(`now()`)
	s.workOnReruns()
	assert.Equal(s.t, []string{
		"half 1: half send", "half 2: half send", "half 3: half send", "skipping 1: load skipping", "skipping 2: load skipping", "skipping 3: load skipping",
	}, list[string](s.t, s.db.Pool, `SELECT format('%s %s: %s', r.kind, r.args ->> 'n', string_agg(j.kind, ' ' ORDER BY j.kind))
		FROM coppice.history j JOIN coppice.history r ON r.id = j.root_id
		WHERE j.state = 'completed' AND j.started_at > $1::text::timestamptz GROUP BY r.id, r.kind, r.args ->> 'n' ORDER BY 1`, began))
}

// states returns the state of every job, by its ID.
func (s site) states() map[string]string {
	s.t.Helper()
	states := map[string]string{}
	for _, table := range []string{"jobs", "dead_jobs", "history"} {
		for _, job := range list[[]string](s.t, s.db.Pool, `SELECT ARRAY[id::text, state] FROM coppice.`+table) {
			states[job[0]] = job[1]
		}
	}
	return states
}
