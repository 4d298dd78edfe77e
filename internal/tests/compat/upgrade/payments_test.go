package upgrade_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// payoutsFile has a once-only step and once-only rows. On a day that has the file "killed-DAY-NAME", that program dies after it has paid. With
// "declined-DAY-NAME", it fails before.
const payoutsFile = `name: payouts
schedule: {cron: "0 6 * * *", start: 2024-03-02, end: 2024-03-11, missed: skip, overlap: allow}
params: {day: {date: -1d}}
steps:
  sum: {script: echo 100}
  pay: {after: [sum], once: true, command: [sh, bank.sh, "{day}", pay]}
  refund: {each: [ann, bob], once: true, command: [sh, bank.sh, "{day}", "{}"]}
  report: {after: [pay, refund], script: echo "$day report of $pay" >> ran}
`

const bankProgram = `test ! -e "declined-$1-$2" || exit 65
echo "$1 $2" >> ran
test ! -e "killed-$1-$2" || kill -KILL $$
echo 1`

func newPaymentsFolder(t *testing.T) pipelineFolder {
	t.Helper()
	f := pipelineFolder{t, t.TempDir()}
	f.write("payouts.yaml", payoutsFile)
	f.write("bank.sh", bankProgram)
	f.write("ran", "")
	return f
}

// pay inserts a payment that is once-only by its name. more has further fields.
func (s site) pay(name, fault, more string) string {
	s.t.Helper()
	return s.insert(fmt.Sprintf(`{"kind": "pay", "args": {"Name": %q, "Fault": %q}, "dedup_key": %[1]q, "once_for": "3650d"%[3]s}`, name, fault, more))
}

// charge inserts a job that pays in an effect.
func (s site) charge(name, fault string) string {
	s.t.Helper()
	return s.insert(fmt.Sprintf(`{"kind": "charge", "args": {"Name": %q, "Fault": %q}}`, name, fault))
}

// awaitRest waits until no job can make progress.
func (s site) awaitRest() {
	s.t.Helper()
	s.await(0, `jobs WHERE state IN ('ready', 'running') OR state = 'scheduled' AND run_at < now() + interval '1 minute' OR closing IS NOT NULL`)
}

// crashWhilePaying kills a service that has taken the money of these jobs. Its lease has then expired, but no reaper has noticed.
func crashWhilePaying(s site, f pipelineFolder, k trees, payment, charge string) {
	service := start(s.t, s.command(s.bin.payments, "outage", f.path("ran")))
	k[payment], k[charge] = s.pay(payment, "hangs", ""), s.charge(charge, "hangs")
	eventually(s.t, "the bank has both", func() bool {
		ledger, err := os.ReadFile(f.path("ran"))
		require.NoError(s.t, err)
		return strings.Contains(string(ledger), payment+"\n") && strings.Contains(string(ledger), charge+"\n")
	})
	s.await(2, `jobs WHERE state IN ('ready', 'running') AND queue = 'default'`)
	require.NoError(s.t, service.Process.Kill())
	require.Error(s.t, service.Wait())
	s.exec(`UPDATE coppice.workers SET beat_at = now() - interval '1 second', expires_at = now()`)
}

// seedPayments leaves once-only work in every state. Jobs are named after what has happened to them, and runs after their days of March:
//
//	01  completed
//	02  the step was killed after it had paid
//	03  a row was killed after it had paid
//	04  the step and a row were declined
//	05  completed, and a rerun that repeats the step on purpose has not begun
func seedPayments(s site) any {
	f := newPaymentsFolder(s.t)
	const oneAttempt = `, "max_attempts": 1`
	k := trees{
		"paid": s.pay("paid", "", ""), "timed out": s.pay("timed out", "timeout", ""),
		"decided": s.pay("decided", "timeout", ""), "confirmed": s.pay("confirmed", "timeout", ""), "dismissed": s.pay("dismissed", "timeout", ""),
		"declined": s.pay("declined", "declined", ""), "refused": s.pay("refused", "refused", oneAttempt), "cut off": s.pay("cut off", "cut off", oneAttempt),
		"retrying":       s.pay("retrying", "refused", `, "backoff": {"base": "3650d", "cap": "3650d"}`),
		"effect cut off": s.charge("effect cut off", "cut off"), "effect done": s.charge("effect done", "fails later"),
	}
	crashWhilePaying(s, f, k, "lost", "effect lost")
	s.coppice("reaper run")

	s.coppice("reaper retention --yes --keep-periods 3650d --keep-errors 3650d")
	s.coppice("queue retention payouts --yes --history 3650d")
	for _, fault := range []string{"killed-2024-03-02-pay", "killed-2024-03-03-bob", "declined-2024-03-04-pay", "declined-2024-03-04-bob"} {
		f.write(fault, "")
	}
	work := f.worker("--until-idle", "payouts")
	s.coppice("", work...) // declares the schedule
	for _, day := range []string{"01", "02", "03", "04", "05"} {
		k[day] = s.insertDay(f, "payouts", day)
	}
	s.fails("", work...)
	s.rerun(k["05"], "--from", "pay", "--repeat", "pay")

	crashWhilePaying(s, f, k, "running", "effect running")
	s.coppice("dlq retry --yes", k["decided"])
	s.coppice(`dlq complete --yes --why checked --result "by-phone"`, k["confirmed"])
	s.coppice("dlq dismiss --yes --why later", k["dismissed"])
	k["not begun"] = s.pay("not begun", "", "")
	return k
}

func requireEveryPayment(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	const marked = `effect::text LIKE '%coppice.once%'`
	for _, rows := range []string{
		`once_work WHERE done_by IS NOT NULL AND schedule = ''`, `once_work WHERE done_by IS NOT NULL AND period <> '' AND item = ''`,
		`once_work WHERE done_by IS NOT NULL AND item <> ''`, `once_work WHERE interrupted_at IS NOT NULL AND schedule = ''`,
		`once_work WHERE interrupted_at IS NOT NULL AND period <> '' AND item = ''`, `once_work WHERE interrupted_at IS NOT NULL AND item <> ''`,
		`jobs WHERE state = 'running' AND ` + marked, `jobs WHERE state = 'running' AND effect::text LIKE '%charge card%'`,
		`jobs WHERE state = 'scheduled' AND once_ms > 0`, `jobs WHERE once_decided_at IS NOT NULL`, `jobs WHERE once_repeat_at IS NOT NULL`,
		`dead_jobs WHERE ` + marked, `dismissed_jobs WHERE ` + marked, `dead_jobs WHERE effect::text LIKE '%charge card%'`,
		`dead_jobs WHERE steps IS NOT NULL AND effect IS NULL`, `dead_jobs WHERE once_ms > 0 AND reason = 'fatal'`,
		`dead_jobs WHERE once_ms > 0 AND reason = 'attempts_spent'`, `dead_jobs WHERE kind = 'payouts:pay' AND reason = 'fatal'`,
		`period_steps WHERE once`, `queues WHERE declared_retention IS NOT NULL`,
	} {
		assert.Positive(t, count(t, pool, rows), rows)
	}
}

// finishPayments judges by the bank's ledger alone. Only an operator's decision may lead to a second payment.
func finishPayments(s site, known func(any)) {
	t, k, f := s.t, trees{}, newPaymentsFolder(s.t)
	known(&k)
	s.coppice("migrate up")
	s.coppice("job run-now --yes", k["retrying"])
	running := []*process{
		start(t, s.command(s.bin.payments, "work", f.path("ran"))), start(t, s.command(s.bin.coppice, f.worker("", "payouts")...)),
	}
	ledger := func() []string {
		s.awaitRest()
		return f.ran()
	}
	assert.ElementsMatch(t, []string{"not begun", "decided", "2024-03-05 pay", "2024-03-05 report of 1"}, ledger(), "the live jobs")

	// The release took an ordinary error to mean that nothing was paid, which was wrong for "cut off". All such jobs ask now.
	s.fails("", "dlq", "retry", "--all", "--yes")
	assert.Empty(t, ledger(), "a retry of all dead letters")
	declined := list[string](t, s.db.Pool, `SELECT id::text FROM coppice.dead_jobs WHERE root_id::text = $1`, k["04"])
	require.Len(t, declined, 2)
	assert.ElementsMatch(t, declined, list[string](t, s.db.Pool, `SELECT begun_by::text FROM coppice.once_work
		WHERE period = '2024-03-04' AND interrupted_at IS NOT NULL`), "another run of the day would ask too, but not about the row that was paid")
	unpaid := slices.Concat(declined, []string{k["declined"], k["refused"], k["retrying"]})
	assert.Equal(t, `"receipt of effect done"`, s.coppice("tree wait", k["effect done"]))
	step, row := s.deadRow(k["02"]), s.deadRow(k["03"])
	effects := []string{k["effect cut off"], k["effect lost"], k["effect running"]}
	questions := slices.Concat([]string{k["timed out"], k["lost"], k["running"], k["cut off"], step, row}, unpaid, effects)
	assert.ElementsMatch(t, questions, s.deadLetters())

	// New jobs for work that has completed are skipped, and those for work that may have happened ask.
	assert.Equal(t, k["paid"], s.pay("paid", "", ""), "the key is kept")
	s.rerun(k["paid"])
	s.rerun(k["confirmed"])
	s.rerun(k["01"])
	again := []string{s.pay("lost", "", ""), s.pay("dismissed", "", ""), s.pay("cut off", "", "")}
	assert.Equal(t, []string{"2024-03-01 report of 1"}, ledger(), "the same work again")
	assert.ElementsMatch(t, slices.Concat(questions, again), s.deadLetters())

	s.coppice(`dlq complete --yes --why checked --result 1`, k["lost"], k["running"], k["cut off"], step)
	s.coppice(`dlq edit --yes --step-result "by-phone"`, "--step-done", "charge card", effects[0])
	s.coppice("dlq retry --yes", slices.Concat([]string{k["timed out"], row}, unpaid, effects, again)...)
	assert.ElementsMatch(t, []string{
		"timed out", "dismissed", "effect lost", "effect running", "2024-03-02 report of 1", "2024-03-03 bob", "2024-03-03 report of 1",
		"declined", "refused", "retrying", "2024-03-04 pay", "2024-03-04 bob", "2024-03-04 report of 1",
	}, ledger(), "the decisions")
	assert.Empty(t, s.deadLetters())
	assert.Zero(t, count(t, s.db.Pool, `jobs`))
	for _, p := range running {
		assert.NotContains(t, p.stop(t), "SQLSTATE")
	}
}

func (s site) deadLetters() []string {
	s.t.Helper()
	return list[string](s.t, s.db.Pool, `SELECT id::text FROM coppice.dead_jobs`)
}
