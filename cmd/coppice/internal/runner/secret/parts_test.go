package secret

import (
	"encoding/base64"
	"testing"

	"github.com/stretchr/testify/assert"
)

func base64Of(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

func TestPasswordsAreFoundInOtherFormats(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		"robot:plum-tree", "db:5432:shop:app:plum-tree", "machine db login app password plum-tree", "app/plum-tree@db",
		"jdbc:oracle:thin:app/plum-tree@db:1521/shop", base64Of(account), "Basic " + base64Of("robot:plum-tree"),
	} {
		m := maskerOf(value)
		assert.Equal(t, "app [redacted] shop-4711", m.Mask("app plum-tree shop-4711"), value)
		assert.Error(t, m.Check([]byte("plum-tree")), value)
	}
	assert.Equal(t, mark, maskerOf("~~~???>>>").Mask("fn5-Pz8_Pj4-"), "base64 for URLs")
}

func TestWhatProgramsLeaveOfASecretIsMaskedButRefusesNothing(t *testing.T) {
	t.Parallel()
	wrapped := base64Of("someone@example.com:" + keyLine)
	for _, c := range []struct{ value, text, want string }{
		{keyLine, "LINE 1: ..." + keyLine[26:] + "' gzip", `^LINE 1: \.\.\.\[redacted\]' gzip$`},
		{keyLine, keyLine[:20] + "\n> " + keyLine[20:40] + "\n> " + keyLine[40:], `^(\[redacted\](\n> )?){3}$`},
		{keyLine, wrapped[76:], `^.{0,3}\[redacted\]g=$`},
		{"plum7!", "Basic " + base64Of("me:plum7!"), `^Basic bWU6\[redacted\]$`},
		{"postgres://app:P@ssw0rd@db/shop", `host "ssw0rd@db"`, `^host "\[redacted\]@db"$`},
		{"postgres://app:plum/tree@db/shop", `"plum" is no port`, `^"\[redacted\]" is no port$`},
	} {
		m := maskerOf(c.value)
		assert.Regexp(t, c.want, stream(m, c.text, oneByte))
		assert.NoError(t, m.Check([]byte(c.text)), c.text)
	}
}

func TestAWrappedTokenIsMasked(t *testing.T) {
	t.Parallel()
	const token = "plum-tree-47"
	m := maskerOf(token)
	for i := 1; i < len(token); i++ {
		assert.Regexp(t, `^(.{1,3}\s+)?\[redacted\]\n$`, stream(m, token[:i]+"\r\n  "+token[i:]+"\n", oneByte))
	}
	assert.Equal(t, "plum\nplum\n", stream(m, "plum\nplum\n", oneByte))
}

func TestSettingsBesideAPasswordRefuseNoResult(t *testing.T) {
	t.Parallel()
	for value, result := range map[string]string{
		`{"password": "plum", "auth": "oauth", "partition_key": "date"}`: "updated oauth_events",
		"hive://etl:plum@db/shop?auth=LDAP&sort_key=name":                "LDAP names",
		"https://example.com/exports/daily/orders/2026?sig=plum":         "/exports/daily/orders/2026/a.csv",
		"AccountName=contosodatalakeprodeast1;AccountKey=plum":           "abfss://contosodatalakeprodeast1/a.csv",
		"[default]\nsecret_key = plum":                                   "profile [default]",
	} {
		m := maskerOf(value)
		assert.NoError(t, m.Check([]byte(result)), value)
		assert.Error(t, m.Check([]byte("plum")), value)
	}
}

func TestJoinIsRepeatedOnlyForNewSecrets(t *testing.T) {
	t.Parallel()
	a := maskerOf("plum")
	b := maskerOf("pear")
	first := a.Join(b)
	assert.Same(t, first, a.Join(b))
	b.Add("TOKEN=lime")
	assert.Equal(t, mark, a.Join(b).Mask("lime"))
}

func TestLongValuesWithinASecretAreMaskedButRefuseNothing(t *testing.T) {
	t.Parallel()
	for _, value := range []string{
		`{"api_keys": ["Zq7madeUp-41"], "password_prod": "plum-tree-house"}`,
		"api_keys:\n  - Zq7madeUp-41\npassword_prod: 'plum-tree-house'",
		"export FIRST=Zq7madeUp-41\nSECOND = plum-tree-house",
	} {
		m := maskerOf(value)
		assert.Equal(t, "<[redacted]> <[redacted]>", m.Mask("<Zq7madeUp-41> <plum-tree-house>"), value)
		assert.NoError(t, m.Check([]byte("Zq7madeUp-41")), value)
	}
}

func TestAnOrdinaryLineOfASecretRefusesNoResult(t *testing.T) {
	t.Parallel()
	m := maskerOf("apiVersion: v1\nkind: Config\nclusters:\nusers:\n- user:\n    token: plum-tree-house")
	assert.NoError(t, m.Check([]byte("apiVersion: v1\nkind: ConfigMap\nclusters: 3")))
	assert.Error(t, m.Check([]byte("plum-tree-house")))
}
