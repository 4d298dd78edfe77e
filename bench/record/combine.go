package record

import (
	"maps"
	"slices"
)

// Combine makes one record of one or more benchmark runs. A later one replaces all of an earlier one's runs of the same case and
// peer, even if its own failed. Cases are sorted as in order, unknown ones last. Times, commits, rounds and machines are
// found in the Parts alone.
func Combine(order []Case, parts ...*Results) *Results {
	if len(parts) == 1 {
		return parts[0]
	}
	out := &Results{Size: parts[0].Size, Settings: map[string]string{}, Parts: parts}
	for i, part := range parts {
		maps.Copy(out.Settings, part.Settings)
		for _, c := range part.Cases {
			out.Cases = append(slices.DeleteFunc(out.Cases, func(old Case) bool { return old.Name == c.Name }), c)
		}
		for _, p := range part.Peers {
			if at := slices.IndexFunc(out.Peers, func(old Peer) bool { return old.Name == p.Name }); at < 0 {
				out.Peers = append(out.Peers, p)
			} else if slices.ContainsFunc(part.Runs, func(r Run) bool { return r.Peer == p.Name }) {
				out.Peers[at] = p
			}
		}
		for _, r := range part.Runs {
			r.Part = i
			replaced := func(old Run) bool { return old.Part < i && old.Case == r.Case && old.Peer == r.Peer }
			out.Runs = append(slices.DeleteFunc(out.Runs, replaced), r)
		}
	}
	order = slices.Concat(order, out.Cases)
	rank := func(c Case) int { return slices.IndexFunc(order, func(o Case) bool { return o.Name == c.Name }) }
	slices.SortFunc(out.Cases, func(a, b Case) int { return rank(a) - rank(b) })
	return out
}

// MachineOf returns the machine that a run was measured on.
func (s *Results) MachineOf(r Run) Machine {
	if s.Parts == nil {
		return s.Machine
	}
	return s.Parts[r.Part].Machine
}
