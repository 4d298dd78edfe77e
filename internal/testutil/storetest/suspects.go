package storetest

import "github.com/coppicehq/coppice/tree"

// MakeSuspects marks live jobs as several crashes would have. limit is how many may share a worker, or 0 if each runs alone.
func (k *Fixture) MakeSuspects(limit int, ids ...tree.ID) {
	k.T.Helper()
	k.Exec(`UPDATE coppice.jobs SET lost = 3, max_suspects = $1 WHERE id = ANY ($2)`, limit, ids)
}
