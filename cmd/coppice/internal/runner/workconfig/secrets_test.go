package workconfig

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func secretsEnv(name string) string {
	return map[string]string{"A": "aaaa", "B": "bbbb", "C": "cccc", "D": "dddd", "SHORT": " zq \n"}[name]
}

func TestSecretsArePassedFromEveryLevel(t *testing.T) {
	t.Parallel()
	p, err := LoadPipeline(writePipeline(t, `
steps:
  merges: {command: [go], secrets: C}
  declines: {command: [go], secrets: [], pass_env: D}
  overrides: {command: [go], env: {B: own}}
  waits: {wait_for: approval}
on_failure: {command: [go]}
kinds: {k: {command: [go], secrets: [C]}}
defaults: {secrets: [B]}
secrets: [A]`), secretsEnv)
	require.NoError(t, err)
	assert.Equal(t, []string{"A=aaaa", "B=bbbb", "C=cccc"}, p.Step("merges").Kind.Command.Env)
	assert.Equal(t, []string{"A=aaaa", "D=dddd"}, p.Step("declines").Kind.Command.Env)
	assert.Equal(t, []string{"A=aaaa", "B=own"}, p.Step("overrides").Kind.Command.Env)
	assert.Equal(t, []string{"A=aaaa", "B=bbbb"}, p.OnFailure.Kind.Command.Env)
	assert.Equal(t, []string{"A=aaaa", "C=cccc"}, p.Kinds[0].Command.Env)
	assert.ElementsMatch(t, []string{"A=aaaa", "B=bbbb", "C=cccc", "A=flag"}, p.SecretVariables([]string{"A=flag", "D=flag"}))
	assert.Equal(t, p.Step("declines").Definition, p.Step("merges").Definition, "a new value must not repeat a step")

	c, err := loadKinds(writePipeline(t, "kinds: {k: {command: [go]}}\nsecrets: A"), secretsEnv)
	require.NoError(t, err)
	assert.Equal(t, []string{"A=aaaa"}, c.Kinds[0].Command.Env)

	_, err = ReadPipeline(writePipeline(t, "steps: {s: {command: [go]}}\nsecrets: UNSET"))
	assert.NoError(t, err, "whoever only inserts a run needs no secret")
}

func TestMistakesInSecretsQuoteNoValue(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"secrets: [A, UNSET]":         "line 2: secrets[1]: the variable UNSET is not set",
		"secrets: [SHORT]":            "the value of SHORT has fewer than 4 characters",
		"secrets: [A=zq]":             "expected the name of a variable",
		"secrets: [$A]":               "expected the name of a variable",
		"secrets: {A: zq}":            "expected the name of a variable",
		"secrets: A\nparams: {A: zq}": "already set by the param",
		"credentials: A":              `did you mean "secrets"?`,
	} {
		_, err := LoadPipeline(writePipeline(t, "steps: {s: {command: [go]}}\n"+text), secretsEnv)
		require.ErrorContains(t, err, want, text)
		assert.NotContains(t, err.Error(), "zq")
	}
}
