package placeholder

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// fillOne fills a command, whose arguments are separated by two spaces, with a row of one column.
func fillOne(command, column, value string) (string, error) {
	raw, _ := json.Marshal(value)
	args, err := Values{Row: Row{column: raw}}.Fill(strings.Split(command, "  "), false)
	return strings.Join(args, "  "), err
}

func assertFilled(t *testing.T, command, value string) {
	t.Helper()
	got, err := fillOne(command, "line", value)
	assert.NoError(t, err, command)
	assert.Equal(t, strings.ReplaceAll(command, "{}", value), got)
}

func TestAValueThatWouldBeCodeIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ command, data, code string }{
		{`awk  BEGIN { print {} }`, "4.5", "6*7"},
		{`nice  /usr/bin/gawk  -F  ,  -va=1  --  BEGIN { print {} }`, "42", "2024-01-31"},
		{`awk  BEGIN { print "{}" }`, "Smith & Co (6*7)", `a" 6*7 "`},
		{`awk  BEGIN { system("gzip {}") }`, "logs/a-1.txt", "a; id"},
		{`awk  /{}/ { n++ }  log`, "eu-west", "a/ || /b"},
		{`node  --print  {}`, "42", "6*7"},
		{`node  -r  fs  -pe  {}`, "42", "process.pid"},
		{`node  --eval=console.log('{}')`, "a b", "O'Brien"},
		{`deno  eval  console.log({})`, "42", "6*7"},
		{`python3.12  -cprint({})`, "42", "6*7"},
		{`timeout  5  ssh  -p  22  host  gzip  -9  {}`, "logs/a-1.txt", "a b"},
		{`sudo  ssh  host  gzip "{}"`, "a b", "$(id)"},
		{`sed  -i  s/name/{}/  file`, "Jo Doe", "a/;e id"},
		{`sed  -ne  s|name|{}|p`, "a/b", "R&D"},
		{`jq  -r  --arg  a  b  .{}`, "user.name", "a|env"},
		{`psql  db  -Atc  SELECT '{}'`, "a; b", "O'Brien"},
		{`sqlite3  -csv  db  SELECT * FROM {}`, "main.users", "a; DROP TABLE b"},
	} {
		assertFilled(t, c.command, "Zoë_1")
		assertFilled(t, c.command, c.data)
		_, err := fillOne(c.command, "line", c.code)
		assert.ErrorContains(t, err, "would run as code", c.command)
	}
	for _, command := range []string{
		"awk  -v  x={}  1  {}", "awk  -f  script  {}", "sed  -e  p  {}", "sed  -i    p  {}", "jq  --arg  a  {}  .  {}", "node  app.js  -p  {}",
		"node  --print  1  {}", "timeout  5  ssh  -i  {}  {}  uptime", "grep  awk  {}", "psql  -c  {}", "sqlite3  {}  .dump", "./model  eval  {}",
		"python3  -m  tool  -c  {}", "sh  -c  script  sh  {}",
	} {
		assertFilled(t, command, "6*7; 'a'")
	}
}

func TestAMisspelledColumnIsRefused(t *testing.T) {
	t.Parallel()
	for text, column := range map[string]string{
		"First name": "First Name", "Frist Name": "First Name", "first name": "first_name", " id ": "id", "price (eur)": "Price (EUR)",
		"user.emial": "user.email", "a b": "a\u00a0b", "Cafe\u0301": "Café", "first_name": "First Name",
		"home address": "First Name", "Last Name": "id",
	} {
		_, err := fillOne("echo  {"+text+"}", column, "x")
		assert.ErrorContains(t, err, "{"+column+"}", text)
	}
	escaped, _ := fillOne("echo  {{Last Name}}", "id", "x")
	assert.Equal(t, "echo  {Last Name}", escaped)
	for _, command := range []string{"awk  {print line}", "jq  { line }", `echo  {.line}  {"line":1}  {{ line }}  ${LINE}  a{1,3}`} {
		assertFilled(t, command, "x")
	}
	assertFilled(t, `echo  { stop(id: "{}") { line } }  \def\title{Annual Report}`, "x")
	_, err := fillOne(`echo  {"to": "{ line }"}`, "line", "x")
	assert.ErrorContains(t, err, "did you mean {line}?")
}

func TestAnEmptyValueCannotShortenAPath(t *testing.T) {
	t.Parallel()
	for _, arg := range []string{"out/{}", "{line}/tmp", "a/{}/b", "out/{/}", "--dir={}/tmp"} {
		_, err := fillOne("ls  "+arg, "line", "")
		assert.ErrorContains(t, err, "is empty", arg)
	}
	assertFilled(t, "echo  {}  --note={}  out/app{}", "")
	assertFilled(t, "sed  s/a/{}/", "")
}
