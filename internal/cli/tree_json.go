package cli

import "github.com/coppicehq/coppice/internal/view"

func (p *picture) json() view.TreeDetail {
	return view.TreeDetail{Tree: p.root, States: p.counts.States, AtLeast: p.counts.More, Job: p.top.json(), Orphans: p.orphans}
}

func (b *branch) json() view.Branch {
	out := view.Branch{Child: view.NewChild(b.ChildRow), Children: []view.Branch{}, Hidden: b.hidden, Gone: b.gone, Closed: b.closed}
	out.Stalled, out.StalledBy = b.Stalled, b.stalledBy
	for _, c := range b.children {
		out.Children = append(out.Children, c.json())
	}
	return out
}
