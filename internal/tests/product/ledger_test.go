package product

// property is a promise that holds across a tree and all its reruns.
type property string

const (
	onceOnly       property = "no once-only effect happens twice without a decision"
	decisionsStand property = "nothing dismissed runs, and nothing kept disappears"
	noMixing       property = "no result mixes two runs"
	announcedOnce  property = "every failure is announced once"
	successIsDone  property = "a retry succeeds if, and only if, it has done the selected work"
	doubtAsks      property = "a payment that may have happened waits for a decision"
	dryRunsTell    property = "a dry run names what is then started or removed"
)

// ledger is what the outside world knows about a tree and its reruns: what handlers did, and what the operator decided.
// It never asks Coppice what has been done or what is allowed. A plan stands for the same work in all of the trees.
type ledger struct {
	trees   []*job         // their roots, oldest first
	paid    map[*plan]*job // the job that made each payment, unless that was refunded
	allowed map[work]bool  // payments that the operator has agreed to repeat once
	banned  map[work]*job  // the job that had been dismissed when a tree was inserted or retried
}

// work is a plan in one of a ledger's trees.
type work struct {
	root *job
	plan *plan
}

func (j *job) work() work { return work{j.origin, j.plan} }

// openLedger gives a new root the ledger of the tree that it repeats, or else one of its own.
func (j *job) openLedger() {
	j.ledger = &ledger{paid: map[*plan]*job{}, allowed: map[work]bool{}, banned: map[work]*job{}}
	if j.source != nil {
		j.ledger = j.source.ledger
	}
	j.ledger.trees = append(j.ledger.trees, j)
}

func (l *ledger) latest() *job { return l.trees[len(l.trees)-1] }

// allowAll records a decision to run the trees, whatever they repeat.
func (l *ledger) allowAll(roots ...*job) {
	for _, root := range roots {
		for _, p := range root.plan.branch() {
			l.allowed[work{root, p}] = true
		}
	}
}

// pay records the once-only effect of a job.
func (s *scenario) pay(j *job) {
	s.logf("%v pays", j)
	l := j.ledger
	switch earlier := l.paid[j.plan]; {
	case earlier == nil:
		s.count("payment")
	case l.allowed[j.work()]:
		s.count("payment repeated by a decision")
	default:
		s.breachf(onceOnly, "%v pays again after %v", j, earlier)
	}
	l.paid[j.plan] = j
	delete(l.allowed, j.work())
}

// refund records that the undo job of a tree has completed.
func (l *ledger) refund(root *job) {
	for p, payer := range l.paid {
		if payer.origin == root || first(root.branch(), func(j *job) bool { return j.doer() == payer }) != nil {
			delete(l.paid, p)
		}
	}
}

// original returns the first tree of a root and its reruns. An import that starts over after a cancellation is an original too.
func (j *job) original() *job {
	for j.source != nil {
		j = j.source
	}
	return j
}

// banDismissed forbids a tree the work that is dismissed in the tree since, or in a later rerun of their original. A dismissal in an earlier
// tree only tidies up after a rerun, unless it came before that rerun.
func (s *scenario) banDismissed(root, since *job) {
	l := root.ledger
	for _, d := range s.where(func(d *job) bool { return d.ledger == l && d.dismissed && d.plan.name != "" }) {
		if d.origin.id >= since.id && d.origin.original() == since.original() || l.banned[work{since, d.plan}] == d {
			l.banned[work{root, d.plan}] = d
		}
	}
}

// Ledger checks every start of a handler against the decisions on its tree and on the other trees of its ledger.
func (s features) Ledger() feature {
	return feature{
		always: true,
		onStart: func(a *attempt) {
			j := a.job
			if d := j.ledger.banned[j.work()]; d != nil && d.dismissed {
				s.breachf(decisionsStand, "%v runs, although %v is dismissed", j, d)
			}
			for _, other := range j.ledger.trees {
				if undo := other.undoJob(); undo != nil && undo.live() && !j.root().detached {
					s.breachf(noMixing, "%v runs while %v undoes the work of %v", j, undo, other)
				}
			}
		},
	}
}
