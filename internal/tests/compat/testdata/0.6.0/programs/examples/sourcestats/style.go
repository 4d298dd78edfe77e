package sourcestats

import (
	"path/filepath"
	"strings"
)

// style is how comments are written in a language.
//
// No delimiter is a prefix of another.
type style struct {
	line        []string // delimiters of comments that end with their line
	open, close string   // delimiters of comments that span lines; empty: there are none
}

// styleOf returns the style for a file's name. For an unknown name it returns the zero style, which has
// no comments.
func styleOf(name string) style {
	slashes := style{line: []string{"//"}, open: "/*", close: "*/"}
	hashes := style{line: []string{"#"}}
	switch filepath.Base(name) {
	case "Makefile", "GNUmakefile", "Dockerfile", "Containerfile":
		return hashes
	case "go.mod", "go.work":
		return slashes
	}
	switch strings.ToLower(strings.TrimPrefix(filepath.Ext(name), ".")) {
	case "go", "s", // Go's assembler has the comments of C
		"c", "h", "cc", "cpp", "cxx", "hh", "hpp", "m", "mm", "cs", "java", "kt", "scala", "swift", "rs",
		"js", "mjs", "cjs", "jsx", "ts", "tsx", "proto", "dart", "zig", "less", "scss":
		return slashes
	case "css":
		return style{open: "/*", close: "*/"}
	case "py", "sh", "bash", "zsh", "fish", "pl", "pm", "rb", "awk", "yaml", "yml", "toml", "tf", "mk", "cmake",
		"conf", "properties", "r", "ex", "exs", "bazel", "bzl":
		return hashes
	case "php":
		return style{line: []string{"//", "#"}, open: "/*", close: "*/"}
	case "sql":
		return style{line: []string{"--"}, open: "/*", close: "*/"}
	case "lua":
		return style{line: []string{"--"}} // its "--[[" is a line comment here
	case "hs", "elm":
		return style{line: []string{"--"}, open: "{-", close: "-}"}
	case "html", "htm", "xml", "svg", "md":
		return style{open: "<!--", close: "-->"}
	}
	return style{}
}

// delimiter classifies the first bytes of a line.
type delimiter int

const (
	noDelimiter   delimiter = iota // code
	partialMatch                   // undecided until more bytes arrive
	lineDelimiter                  // a comment up to the line's end
	openDelimiter                  // a comment up to its closing delimiter
)

// read classifies the first bytes of a line, or what follows a comment that ended in it.
func (s style) read(head string) delimiter {
	if s.open != "" && head == s.open {
		return openDelimiter
	}
	part := strings.HasPrefix(s.open, head)
	for _, m := range s.line {
		if head == m {
			return lineDelimiter
		}
		part = part || strings.HasPrefix(m, head)
	}
	if part {
		return partialMatch
	}
	return noDelimiter
}
