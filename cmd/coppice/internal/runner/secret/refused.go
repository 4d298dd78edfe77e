package secret

import "cmp"

// A deployment adds a secret, and the reload refuses its files for a typo. The new programs may be on disk all the same, and print the
// secret. A refused file must fail no job, so [Masker.Check] does not know that secret. What a job stores is masked instead, until a reload succeeds.

// Refuser says whose reload has refused a file.
type Refuser int

// A process knows of its own reload at once, and of the others' when it next reads the database.
const (
	ThisProcess Refuser = iota
	AnyWorker
)

// SetRefused replaces the secrets, as NAME=VALUE, that refused files list.
func (m *Masker) SetRefused(by Refuser, variables []string) {
	var x *index
	if len(variables) > 0 {
		x = newIndex(variables, nil)
	}
	m.refused[by].Store(x)
}

// MaskRefused masks what [Masker.Check] would find if the refused files had been accepted, and returns the name of one such variable.
// Unlike [Masker.Mask] it leaves fragments alone, since they may be in data by chance. If it changes nothing, the name is empty.
func (m *Masker) MaskRefused(data []byte) (masked []byte, name string) {
	for i := range m.refused {
		var found string
		data, found = maskWhole(m.refused[i].Load(), data)
		name = cmp.Or(name, found)
	}
	return data, name
}

func maskWhole(x *index, data []byte) (masked []byte, name string) {
	if x == nil {
		return data, ""
	}
	s := search{index: x, text: data}
	var done int // the bytes that masked stands for
	for i := 0; s.next(i); i = s.start + 1 {
		if s.name == "" {
			continue
		}
		if s.start >= done { // otherwise it overlaps the last secret
			masked = append(masked, data[done:s.start]...)
			masked = append(masked, mark...)
		}
		done = max(done, s.end)
		name = s.name
	}
	return append(masked, data[done:]...), name
}
