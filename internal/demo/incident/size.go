package incident

// Spread is a number of dead letters and of the trees that they are in.
type Spread struct{ Trees, Dead int }

// Size is how much the outage breaks.
type Size struct {
	Albums    Spread // resizes whose connection is refused
	Panics    int    // thumbnails that panic, in the same albums
	Invoices  Spread // charges that get HTTP 503 or 429
	Campaigns Spread // mails whose connection is refused, besides the superseded ones
	Digests   Spread // mails whose connection is refused, and that become orphans
	Imports   Spread // imports that never succeed
	Reports   int    // trees that fail fast, each with a dead root and a dead export
	Sections  int    // further jobs that die with each report

	Held                int // trees of invoices that are held
	SupersededLive      int // mails in campaigns whose dedup key a scheduled job holds
	SupersededCompleted int // mails in campaigns whose dedup key a newer, completed job had
}

// Full returns the size with 20,031 dead letters in 600 trees.
func Full() Size {
	return Size{
		Albums: Spread{260, 9000}, Panics: 900, Invoices: Spread{150, 5200}, Campaigns: Spread{120, 3411},
		Digests: Spread{18, 586}, Imports: Spread{12, 299}, Reports: 40, Sections: 13,
		Held: 12, SupersededLive: 20, SupersededCompleted: 10,
	}
}

// Small returns a size with every feature of [Full], but only 123 dead letters in 16 trees.
func Small() Size {
	return Size{
		Albums: Spread{4, 36}, Panics: 6, Invoices: Spread{4, 32}, Campaigns: Spread{3, 16},
		Digests: Spread{2, 9}, Imports: Spread{1, 4}, Reports: 2, Sections: 3,
		Held: 2, SupersededLive: 3, SupersededCompleted: 2,
	}
}

// Trees returns the number of trees with dead letters.
func (s Size) Trees() int {
	return s.Albums.Trees + s.Invoices.Trees + s.Campaigns.Trees + s.Digests.Trees + s.Imports.Trees + s.Reports
}

// StalledTrees returns the number of trees that wait for dead letters.
func (s Size) StalledTrees() int { return s.Trees() - s.Digests.Trees - s.Reports }

// DeadLetters returns the number of dead letters.
func (s Size) DeadLetters() int {
	mails := s.Campaigns.Dead + s.Digests.Dead + s.SupersededLive + s.SupersededCompleted + len(typos())
	return s.Albums.Dead + s.Panics + s.Invoices.Dead + mails + s.Imports.Dead + s.Reports*(2+s.Sections)
}
