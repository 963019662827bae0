package iceserver

import (
	"strings"
	"testing"
)

func TestTURNLogins(t *testing.T) {
	for login, want := range map[string]struct {
		login string // username|credential|secret
		warns bool
	}{
		"ann #pw":                     {"ann|#pw|", false},
		"ann secret":                  {"ann|secret|", false},
		"user=secret pass=pw":         {"secret|pw|", false},
		"static-auth-secrets pw":      {"static-auth-secrets|pw|", false},
		"auth-secret pw":              {"auth-secret|pw|", false},
		"--secret pw":                 {"--secret|pw|", false},
		"ann static-auth-secret":      {"ann|static-auth-secret|", false},
		"ann #":                       {"ann|#|", false},
		"ann pw== # note":             {"ann|pw==|", false},
		"secret=s #note":              {"||s", false},
		"credential=a=b username=ann": {"ann|a=b|", false},
		`ann "pw"`:                    {"ann|pw|", false},
		"'ann' 'pw'":                  {"ann|pw|", false},
		"ann 'pw'":                    {"ann|'pw'|", true},
		"ann password=pw":             {"ann|password=pw|", true},
		"#ann pw":                     {"#ann|pw|", true},
		`secret="s"`:                  {`||"s"`, true},
		"# backup":                    {"", true},
		"#backup":                     {"", true},
	} {
		list, warnings, err := parseFile(strings.NewReader("turn:relay.example " + login))
		got := ""
		if len(list) > 0 {
			got = list[0].username + "|" + list[0].credential + "|" + list[0].secret
		}
		if err != nil || got != want.login || (len(warnings) > 0) != want.warns {
			t.Errorf("%s: got %q, %q, %v, want %+v", login, got, warnings, err, want)
		}
	}
}

func TestMistypedSecretIsNoLogin(t *testing.T) {
	for _, login := range []string{
		"secret= hidden", "secret hidden", "Secret: hidden", "secret =hidden", "secret = hidden", "secret=hidden too", "ann secret=hidden",
		"static-auth-secret hidden", "static-auth-secret=hidden", "static-auth-secret= hidden", "Static-Auth-Secret: hidden",
		"--static-auth-secret hidden", "-static-auth-secret=hidden too", "--use-auth-secret --static-auth-secret=hidden",
	} {
		list, _, err := parseFile(strings.NewReader("turn:relay.example " + login))
		if err == nil || !strings.Contains(err.Error(), "without spaces") || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: got %v and %v, want an error that names the cause and not the secret", login, list, err)
		}
	}
}
