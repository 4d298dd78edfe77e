package cause_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/headline"
)

// The files are the output of small programs, with their directories renamed. The SDKs called a local server that denies everything.
func TestHeadlinesOfRealPrograms(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"go_aws":         "AccessDenied: Access Denied (STS: GetCallerIdentity)",
		"go_deadlock":    "fatal error: all goroutines are asleep - deadlock!",
		"go_panic":       "panic: runtime error: invalid memory address or nil pointer dereference",
		"html_python":    "Error response",
		"java_caused":    "IllegalStateException: import failed (caused by FileNotFoundException: orders.csv (No such file or directory))",
		"java_plain":     `NumberFormatException: For input string: "12,50"`,
		"node_aggregate": "AggregateError: All promises were rejected (caused by Error: eu is down; Error: us is down)",
		"node_aws":       "AccessDenied: Access Denied",
		"node_cause":     "Error: cannot charge (caused by RangeError: amount too large)",
		"node_module":    "Error: Cannot find module './billing'",
		"node_plain":     "TypeError: Cannot read properties of undefined (reading 'name')",
		"node_promise":   "Error: ENOENT: no such file or directory, open 'orders.csv'",
		"node_string":    "out of stock",
		"python_boto":    "AccessDenied: Access Denied (GetObject)",
		"python_chained": "RuntimeError: cannot read the invoice (caused by ValueError: invalid literal for int() with base 10: '12,50')",
		"python_during":  "Declined: 2 problems amount: too large card: missing (caused by KeyError: 'card')",
		"python_group":   "ExceptionGroup (caused by TimeoutError: the bank is slow; KeyError: 'iban')",
		"python_plain":   "KeyError: 'currency'",
		"python_syntax":  "SyntaxError: invalid syntax",
	} {
		data, err := os.ReadFile(filepath.Join("testdata", name+".txt"))
		require.NoError(t, err)
		text := strings.TrimSpace(strings.ReplaceAll(string(data), "\r", ""))
		if name == "python_syntax" {
			text = "  " + text
		}
		assert.Equal(t, want, headline.Of(text), name)
		assert.Equal(t, want, headline.Of(strings.ReplaceAll(text, "\n", "\r\n")), name)
		ofProgram := "exit status 1: " + strings.TrimSpace(text[strings.LastIndex(text, "\n")+1:]) + "\n\n" + strings.TrimSpace(text)
		assert.Equal(t, want, strings.TrimPrefix(headline.Of(ofProgram), "exit status 1: "), name)
	}
}

func responses() [][2]string {
	return [][2]string{
		{"", ""},
		{"exit status 1: disk full\n\n{\"msg\":\"starting\"}\ndisk full", "exit status 1: disk full"},
		{`{"level":"error","msg":"upload failed","err":"disk full"}`, "upload failed: disk full"},
		{`bad record {"type": "invoice", "amount": -4}`, `bad record {"type": "invoice", "amount": -4}`},
		{"AssertionError: Expected equal values:\n\n1 !== 2\n\n    at f (a.js:1:2)", "AssertionError: Expected equal values: 1 !== 2"},
		{"dial tcp:\n  connection refused", "dial tcp: connection refused"},
		{"exit status 2: no such table\n\nloading\nno such table", "exit status 2: no such table"},
		{`pay: HTTP 402: {"id":"r1","code":"refused","detail":"account_closed"} (try 3)`, "pay: HTTP 402: refused: account_closed (try 3)"},
		{`{"error": {"message": "Quota \"a\" is used up", "code": 429, "status": "EXHAUSTED"}}`, `429: EXHAUSTED: Quota "a" is used up`},
		{`HTTP 400: {"errors":[{"code":"bad","title":"The name is too lo`, "HTTP 400: bad: The name is too lo"},
		{`body "{\"error\":\"invalid_grant\"}"`, "body: invalid_grant"},
		{`no handler for {"user": 7}`, `no handler for {"user": 7}`},
		{"HTTP 502: <!DOCTYPE html> <html><head><TITLE>Down &amp; out</TITLE><sty", "HTTP 502: Down & out"},
		{"<html><body><h1>503 Service Unavailable</h1>", "503 Service Unavailable"},
		{`<?xml version="1.0"?><Error><Code>SlowDown</Code><Message>Reduce your rate</Message>`, "SlowDown: Reduce your rate"},
		{"Access Denied (Service: S3; Status Code: 403; Error Code: AccessDenied; Request ID: 4Q)", "AccessDenied: Access Denied"},
		{"StatusCode: 503, RequestID: 4Q, api error SlowDown: Reduce your rate", "SlowDown: Reduce your rate"},
		{"No such blob.\nRequestId:7a62\nTime:2026-01-01\nErrorCode:BlobNotFound", "BlobNotFound: No such blob."},
		{"\x1b[31mError: red\x1b[0m\n    at f (a.js:1:2)", "Error: red"},
	}
}

func TestHeadlinesOfResponses(t *testing.T) {
	t.Parallel()
	for _, c := range responses() {
		assert.Equal(t, c[1], headline.Of(c[0]))
	}
}

func FuzzHeadline(f *testing.F) {
	for _, c := range responses() {
		f.Add(c[0])
	}
	f.Add("  File \"a\"\n  | G: x\n  +-+--------\n    | E\n^\nNode.js v\ngoroutine 1 [x]:\n" + strings.Repeat("é", 600))
	f.Fuzz(func(t *testing.T, text string) {
		got := headline.Of(text)
		require.True(t, utf8.ValidString(got) && len(got) <= headline.MaxBytes && !strings.Contains(got, "\n"), got)
	})
}
