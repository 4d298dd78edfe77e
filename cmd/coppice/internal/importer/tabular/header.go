package tabular

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// A wrong header would lose a row, or give every row wrong keys. So a line is skipped as a title only if it looks like
// one and a later line looks like a header, and the user decides the cases in between.

// maxTitleLines is how many lines that are not blank may come above a header that is found.
const maxTitleLines = 30

var (
	// value matches what is data rather than a name: a number, amount, date, time, address or identifier.
	value = regexp.MustCompile(`^[-+(]?[$€£]? ?\.?\d[\d.,:/ '+TZ-]*(?: ?[%€$£)])?$|` +
		`^\S+@\S+\.\S+$|^\w+://|^[[:xdigit:]]{8}-[[:xdigit:]]{4}-`)
	// commonName matches usual names of columns.
	commonName = regexp.MustCompile(`(?i)^(?:\w+_)?(?:id|name|e-?mail|url|date|time|year|code|key|sku|type|status|amount|price|` +
		`total|count|quantity|qty|value|path|file|title|description|address|city|country|region|phone|user|` +
		`customer|product|item|category|note|text)s?$`)
	year     = regexp.MustCompile(`^(?:19|20)\d\d$`)
	digits   = regexp.MustCompile(`\d+`)
	filePath = regexp.MustCompile(`^(?:[.~]?/|\.\./|[A-Za-z]:\\|\\\\)\S`)
	fileType = regexp.MustCompile(`\w(\.[A-Za-z]\w{1,3})$`)
	// decimal matches one number that has commas.
	decimal = regexp.MustCompile(`^\W*\d[\d. ]*(?:,\d+)+(?:\.\d+)?\W*$`)
)

func isValue(cell string) bool { return value.MatchString(strings.TrimSpace(cell)) }

func isYear(cell string) bool { return year.MatchString(strings.TrimSpace(cell)) }

// areAlike reports whether two cells are paths, names of files of one type, or identifiers that differ only in digits.
func areAlike(a, b string) bool {
	typeA, typeB := fileType.FindStringSubmatch(a), fileType.FindStringSubmatch(b)
	return filePath.MatchString(a) && filePath.MatchString(b) || typeA != nil && typeB != nil && typeA[1] == typeB[1] ||
		nestedFile.MatchString(a) && nestedFile.MatchString(b) ||
		digits.MatchString(a) && digits.ReplaceAllString(a, "0") == digits.ReplaceAllString(b, "0")
}

func (s *sampled) hasValue() bool { return !s.years && slices.ContainsFunc(s.cells, isValue) }

// namesYears reports whether the only values of record i are years that name its columns: a series, or any
// beside a usual name, above columns that begin with other things. Below a title, they may also be empty.
func (r *reading) namesYears(i int) bool {
	line := r.records[i]
	var years []int
	differs := false
	for column, cell := range line.cells {
		if !isValue(cell) {
			continue
		}
		if !isYear(cell) {
			return false
		}
		n, _ := strconv.Atoi(strings.TrimSpace(cell)) // a year parses
		years = append(years, n)
		below := slices.IndexFunc(r.records[i+1:], func(s sampled) bool { return column < len(s.cells) && !isBlank(s.cells[column]) })
		differs = differs || below < 0 && i > 0 || below >= 0 && !isYear(r.records[i+1+below].cells[column])
	}
	return differs && (isSeries(years) || line.hasCommonName() && !line.isPhrase())
}

// isSeries reports whether there are two consecutive years, or more that rise or fall.
func isSeries(years []int) bool {
	for i := 2; i < len(years); i++ {
		if (years[i]-years[i-1])*(years[1]-years[0]) <= 0 {
			return false
		}
	}
	return len(years) > 2 || len(years) == 2 && slices.Max(years)-slices.Min(years) == 1
}

// hasRowLabels reports whether record i names every column but the first, which all rows fill, as pandas and R write.
func (r *reading) hasRowLabels(i int) bool {
	line := r.records[i]
	return i < len(r.records)-1 && isBlank(line.cells[0]) && line.filled() == len(line.cells)-1 &&
		!slices.ContainsFunc(r.records[i+1:], func(s sampled) bool { return isBlank(s.cells[0]) })
}

func (r *record) hasCommonName() bool {
	return slices.ContainsFunc(r.cells, func(cell string) bool { return commonName.MatchString(strings.TrimSpace(cell)) })
}

// first returns the first cell that is not blank.
func (r *record) first() string {
	return strings.TrimSpace(r.cells[slices.IndexFunc(r.cells, func(cell string) bool { return !isBlank(cell) })])
}

// isLabel reports whether the record begins with a label, such as "Date:", or is a comment.
func (r *record) isLabel() bool {
	return strings.HasSuffix(r.first(), ":") || strings.HasPrefix(r.first(), "# ")
}

// isPhrase reports whether the record begins with several words or a label.
func (r *record) isPhrase() bool {
	return strings.ContainsFunc(r.first(), unicode.IsSpace) || r.isLabel()
}

// standsOut reports whether record i has a word above a column of values.
func (r *reading) standsOut(i int) bool {
	for column, name := range r.records[i].cells {
		if isBlank(name) || isValue(name) {
			continue
		}
		values, words := 0, 0
		for _, row := range r.records[i+1:] {
			if column >= len(row.cells) || isBlank(row.cells[column]) {
				continue
			}
			if !isValue(row.cells[column]) {
				words++
				break
			}
			values++
		}
		if values > 0 && words == 0 {
			return true
		}
	}
	return false
}

// looksLikeHeader reports whether there is evidence that record i is a header.
func (r *reading) looksLikeHeader(i int) bool {
	if r.records[i].hasValue() {
		return r.records[i].hasCommonName() && !r.records[i].isPhrase() && r.records[i].filled() > 2
	}
	return r.records[i].years || r.records[i].hasCommonName() || r.standsOut(i)
}

// looksLikeTitle reports whether record i, in a file of several columns, could be part of a title.
func (r *reading) looksLikeTitle(i int) bool {
	line := r.records[i]
	if line.filled() == 1 {
		return true
	}
	gap := false
	for later := i + 1; later < min(len(r.records), maxTitleLines); later++ {
		other := r.records[later]
		gap = gap || other.afterBlank
		narrower := line.extent() < other.extent() && line.filled() < other.filled()
		label, prose := line.isLabel(), line.isSpaced() && !other.isSpaced()
		switch {
		case other.filled() < line.filled() && !line.isSpaced() || other.filled() < 2 || other.hasValue():
		case narrower && (other.afterBlank || label || prose):
			return true
		case !r.looksLikeHeader(later):
		case narrower && (gap || line.hasValue()), !r.looksLikeHeader(i) && (label || line.hasValue() || prose):
			return true
		}
	}
	return false
}

// findHeader sets header, single and doubt.
func (r *reading) findHeader() {
	top := r.records[0]
	if !slices.ContainsFunc(r.records, func(s sampled) bool { return s.filled() > 1 }) {
		r.findHeaderOfOneColumn()
		r.single = len(r.records[r.header].cells) == 1
		return
	}
	for i := range min(len(r.records)-1, maxTitleLines) {
		if r.records[i].years = r.namesYears(i); r.records[i].years {
			break
		}
	}
	at := 0
	for at < min(len(r.records)-1, maxTitleLines) && r.looksLikeTitle(at) {
		at++
	}
	if at == 0 {
		r.single = len(top.cells) == 1
		r.doubtIfData()
		return
	}
	r.header = at
	header := r.records[at]
	evidence := header.filled() > 1 && r.looksLikeHeader(at)
	named := evidence && header.hasCommonName()
	if len(top.cells) == 1 && !named && r.isOneColumn(evidence) {
		r.header, r.single = 0, true
		return
	}
	wider := true  // than every line above it
	table := false // some of those could be rows
	for _, title := range r.records[:at] {
		table = table || title.filled() > 1 && !title.isSpaced() && !title.isLabel()
		wider = wider && (title.filled() < header.filled() || title.isSpaced() && named)
	}
	switch {
	case header.hasValue() && !evidence && len(top.cells) > 1 && at == 1:
		r.header = 0 // a header with empty names
		r.doubtIfData()
	case header.hasValue() && !evidence, header.filled() < 2, table && (!evidence || top.filled() > 1 && top.hasCommonName() && at > 1):
		r.doubtTitle()
	case at == 1 && !named && !header.afterBlank && r.hasRowLabels(0):
		r.doubtTitle()
	case named && (wider || header.afterBlank), header.afterBlank && (wider || evidence):
	case wider && !slices.ContainsFunc(r.records[:at], func(s sampled) bool { return !strings.HasPrefix(s.first(), "# ") }):
	case wider && evidence && !top.hasCommonName() && (len(top.cells) > 1 || !r.isProse()):
	case wider && header.filled() > 2 && top.isPhrase() && !r.isProse():
	default:
		r.doubtTitle()
	}
}

// isOneColumn reports whether the delimiters below a first line that has none are part of the cells.
func (r *reading) isOneColumn(evidence bool) bool {
	next := r.records[r.header]
	if r.fit() <= 0.5 && (!evidence || !next.afterBlank) || r.header == len(r.records)-1 && r.header > 1 ||
		strings.Contains(next.first(), "://") {
		return true
	}
	if r.isProse() {
		return !evidence
	}
	numbers := r.delimiter == ',' && !slices.ContainsFunc(r.records[r.header:], func(s sampled) bool {
		return len(s.cells) > 1 && !decimal.MatchString(strings.Join(s.cells, ","))
	})
	return numbers || r.header > 1 && !evidence && !next.afterBlank && !r.records[0].isPhrase()
}

// findHeaderOfOneColumn finds a title by a blank line or a usual name below it.
func (r *reading) findHeaderOfOneColumn() {
	top := r.records[0]
	doubleSpaced := !slices.ContainsFunc(r.records[1:], func(s sampled) bool { return !s.afterBlank })
	for i := 1; i < min(len(r.records)-1, 5) && !top.hasCommonName(); i++ {
		line := r.records[i]
		gap := line.afterBlank && !doubleSpaced
		switch {
		case line.hasValue():
		case line.hasCommonName() && (gap || top.isPhrase() && (i == 1 || r.standsOut(i))), gap && top.isPhrase() && r.standsOut(i):
			r.header = i
			return
		case gap && (i == 1 || top.isPhrase() && r.records[i-1].isPhrase() && !line.isPhrase()), top.isPhrase() && i == 1 && r.standsOut(i):
			r.header = i
			r.doubtTitle()
			return
		}
	}
	r.doubtIfData()
}

// doubtIfData doubts a header that has a value above a column of values, unless something else speaks for it, and one
// whose next line is a better header.
func (r *reading) doubtIfData() {
	if r.doubt != nil || r.header == len(r.records)-1 {
		return
	}
	header, below := r.records[r.header], r.records[r.header+1]
	if below.hasCommonName() && !below.hasValue() && r.standsOut(r.header+1) && !header.years {
		r.header++
		r.doubtTitle()
		return
	}
	if header.years || header.hasCommonName() && !isValue(header.first()) || r.standsOut(r.header) {
		return
	}
	for column, name := range header.cells {
		if column >= len(below.cells) {
			break
		}
		if cell := below.cells[column]; isValue(name) && (isValue(cell) || isBlank(cell)) || areAlike(name, cell) {
			r.doubtData()
			return
		}
	}
}

func (r *reading) doubtData() {
	header := r.records[r.header]
	r.doubt = errorAt(header.line, "%s looks like data, not a header; if it is the header, use --header-row %d, and if there is none, %s",
		header.show(r.delimiter), header.line, r.noHeaderFlags())
}

// noHeaderFlags returns the flags that make the first line a row.
func (d dialect) noHeaderFlags() string {
	if d.delimiter == NoDelimiter {
		return "--lines"
	}
	return "--header-row 0 --columns NAME,..."
}

func (r *reading) doubtTitle() {
	top, header := r.records[0], r.records[r.header]
	r.doubt = errorAt(top.line, "%s could be the header, or a title above %s; use --header-row %d or --header-row %d",
		top.show(r.delimiter), header.show(r.delimiter), top.line, header.line)
}
