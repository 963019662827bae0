//go:build e2e && unix

package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestCommandsEscapeControlCharacters(t *testing.T) {
	t.Parallel()
	const text = `"\u001b[2J\u202e\nforged"`
	server := func(status int, body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			w.Write([]byte(body))
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	for name, args := range map[string][]string{
		"config key":   {"config", "check", configFile(t, text+": 1\n")},
		"config value": {"config", "check", configFile(t, "http: \"a\\u001b\\u202e:80\"\n")},
		"problem":      {"cluster", "status", "--url", server(500, `{"title":"x","detail":`+text+`}`)},
		"node list":    {"cluster", "status", "--url", server(200, `{"items":[{"id":`+text+`,"state":`+text+`,"url":`+text+`}]}`)},
		"doctor":       append([]string{"doctor", "--config", configFile(t, "auth-token-file: "+text+"\n")}, loopbackFlags(t)...),
	} {
		output, _ := mainProcess(t, args...).CombinedOutput() // each of them reports a failure
		if got := string(output); strings.ContainsAny(got, "\x1b\u202e") || strings.Contains(got, "\nforged") || !strings.Contains(got, `\u202e`) {
			t.Errorf("%s: got %q, want the text escaped", name, got)
		}
	}
}
