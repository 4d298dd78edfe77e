package incident

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/coppicehq/coppice/tree"
)

// Typo is a mail whose address is mistyped.
type Typo struct {
	ID        tree.ID
	To        string // as in the job's args
	Corrected string
}

func typos() []Typo {
	return []Typo{
		{To: "orders@example,com", Corrected: "orders@example.com"},
		{To: "sales@@example.com", Corrected: "sales@example.com"},
		{To: "info@example..org", Corrected: "info@example.org"},
		{To: "office@examplecom", Corrected: "office@example.com"},
		{To: "support@example.com;", Corrected: "support@example.com"},
	}
}

// plannedTree is a root and its children, before they are inserted.
type plannedTree struct {
	root     tree.Args
	queue    string
	policy   tree.DeadPolicy
	children []plannedChild
}

type plannedChild struct {
	args    tree.Args
	options []tree.Option
}

func (t *plannedTree) add(args tree.Args, options ...tree.Option) {
	t.children = append(t.children, plannedChild{args, options})
}

func (t *plannedTree) node(options ...tree.Option) *tree.Node {
	root := tree.New(t.root, tree.Queue(t.queue), tree.OnDead(t.policy)).With(options...)
	for _, child := range t.children {
		root.Add(tree.New(child.args, child.options...).With(tree.Queue(t.queue)).With(options...))
	}
	return root
}

// planner generates trees. Jobs that it does not mark as affected stand for those that ran before the outage.
type planner struct {
	rand     *rand.Rand
	serial   int // numbers albums, invoices, customers and so on
	trees    []*plannedTree
	affected map[tree.Args]bool
}

func newPlanner(seed uint64, serial int) *planner {
	return &planner{rand: rand.New(rand.NewPCG(seed, 0)), serial: serial, affected: map[tree.Args]bool{}}
}

func (p *planner) next() int {
	p.serial++
	return p.serial
}

func (p *planner) pick(words string) string {
	all := strings.Fields(words)
	return all[p.rand.IntN(len(all))]
}

func (p *planner) newTree(root tree.Args, queue string, policy tree.DeadPolicy) *plannedTree {
	t := &plannedTree{root: root, queue: queue, policy: policy}
	p.trees = append(p.trees, t)
	return t
}

// affect makes the job with these args fail during the outage.
func (p *planner) affect(args tree.Args) tree.Args {
	p.affected[args] = true
	return args
}

// spread plans trees of uneven sizes, each with some children that succeed and at least one that is affected.
func (p *planner) spread(s Spread, newTree func() *plannedTree, newChild func() tree.Args, attempts int) []*plannedTree {
	trees := make([]*plannedTree, s.Trees)
	for i := range trees {
		trees[i] = newTree()
		for range 1 + p.rand.IntN(6) {
			trees[i].add(newChild(), tree.MaxAttempts(attempts))
		}
	}
	for i := range s.Dead {
		if i >= len(trees) {
			i = min(p.rand.IntN(len(trees)), p.rand.IntN(len(trees)))
		}
		trees[i].add(p.affect(newChild()), tree.MaxAttempts(attempts))
	}
	return trees
}

func (p *planner) album() *plannedTree { return p.newTree(album{p.next()}, QueueMedia, tree.Wait) }

func (p *planner) invoices() *plannedTree {
	return p.newTree(invoices{p.next()}, QueueBilling, tree.Wait)
}

func (p *planner) campaign() *plannedTree { return p.newTree(campaign{p.next()}, QueueMail, tree.Wait) }

func (p *planner) digest() *plannedTree { return p.newTree(digest{p.next()}, QueueMail, tree.Proceed) }

func (p *planner) image() string {
	return fmt.Sprintf("%s/2026/img-%d.jpg", p.pick("products banners avatars"), p.next())
}

func (p *planner) resize() tree.Args { return resize{Path: p.image(), Width: 320 << p.rand.IntN(4)} }

func (p *planner) charge() tree.Args {
	return charge{Invoice: p.next(), Cents: 499 + 50*p.rand.IntN(400), Currency: p.pick("EUR USD GBP")}
}

func (p *planner) mail() tree.Args {
	n := p.next()
	to := fmt.Sprintf("customer%d@%s", n, p.pick("example.com example.org"))
	return Mail{To: to, Template: p.pick("newsletter price-drop back-in-stock"), Customer: n}
}

// dedupKey returns the key of the jobs that send m.
func (m Mail) dedupKey() string { return fmt.Sprintf("mail:%s:%d", m.Template, m.Customer) }

// plan generates the trees of the incident, in the order of their insertion, and returns the mails with dedup keys.
func (p *planner) plan(s Size) (keyed []Mail) {
	albums := p.spread(s.Albums, p.album, p.resize, 1)
	for range s.Panics {
		albums[p.rand.IntN(1+len(albums)/4)].add(p.affect(thumbnail{p.image()}), tree.MaxAttempts(1))
	}
	p.spread(s.Invoices, p.invoices, p.charge, 2)
	p.spread(s.Digests, p.digest, p.mail, 3)

	campaigns := p.spread(s.Campaigns, p.campaign, p.mail, 2)
	for range s.SupersededLive + s.SupersededCompleted {
		m := p.mail().(Mail)
		keyed = append(keyed, m)
		campaigns[p.rand.IntN(len(campaigns))].add(p.affect(m), tree.MaxAttempts(2), tree.Dedup(m.dedupKey()))
	}
	for _, typo := range typos() {
		campaigns[p.rand.IntN(len(campaigns))].add(Mail{To: typo.To, Template: "newsletter", Customer: p.next()})
	}

	for range s.Reports {
		n := p.next()
		t := p.newTree(report{n}, QueueBilling, tree.Fail)
		t.add(p.affect(export{n}), tree.MaxAttempts(3))
		for i := range s.Sections {
			// The delay keeps the section from running before the export dies. A restore clears it.
			t.add(section{Report: n, Section: i + 1}, tree.Delay(later))
		}
	}

	var catalogs []*plannedTree
	for range s.Imports.Trees {
		catalogs = append(catalogs, p.newTree(catalog{p.next()}, QueueMedia, tree.Wait))
	}
	for i := range s.Imports.Dead {
		catalogs[i%len(catalogs)].add(legacyImport{fmt.Sprintf("/imports/catalog-%d.dat", p.next())}, tree.MaxAttempts(2))
	}

	p.rand.Shuffle(len(p.trees), func(i, j int) { p.trees[i], p.trees[j] = p.trees[j], p.trees[i] })
	return keyed
}
