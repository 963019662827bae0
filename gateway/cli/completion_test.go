package cli

import (
	"strings"
	"testing"
)

func TestComplete(t *testing.T) {
	t.Parallel()
	root := allCommands(t)[0]
	for line, want := range map[string]string{
		"con":                           "words config conformance",
		"rooms invite ":                 "words create list revoke",
		"rooms --url list s":            "words show sessions sources",
		"rooms ls --li":                 "words --limit",
		"rooms ls --js":                 "words --json",
		"--log-l":                       "words --log-level",
		"--open --log-level ":           "words debug info warn error",
		"doctor --relay=a":              "words --relay=auto --relay=always",
		"--simulcast=":                  "words --simulcast=true --simulcast=false",
		"--no-s":                        "words --no-session-require-auth --no-simulcast",
		"--aliases mediamtx,b":          "words mediamtx,broadcast-box",
		"rooms update a --reset=wait,p": "words --reset=wait,password --reset=wait,program --reset=wait,public --reset=wait,program-audio --reset=wait,poster",
		"--http ":                       "words",
		"--config ":                     "files",
		"--tls-key=/e":                  "files",
		"serve --data x":                "directories",
		"config check ":                 "files",
		"config check --strict -- -":    "files",
		"completion ":                   "words bash zsh fish",
		"help cluster d":                "words drain",
		"help settings h":               "words https",
		"help nonsense ":                "words",
	} {
		words := strings.Split(line, " ")
		got := complete(root, words[:len(words)-1], words[len(words)-1])
		for i := range got {
			got[i], _, _ = strings.Cut(got[i], "\t")
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
	sluice(t, completeCommand).expect(t, 0, "words\nserve\tRun a node")
}
