package auth_test

import (
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/sluicemedia/sluice/auth"
)

func grantsInFile(t *testing.T, file, token string) (auth.Grants, error) {
	t.Helper()
	tokens, err := auth.ParseTokens(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return tokens.Verify(t.Context(), token)
}

func TestQuotedTokenIsOneKey(t *testing.T) {
	const file = `"long-enough" a publish`
	quoted, err := grantsInFile(t, file, `"long-enough"`)
	bare, bareErr := grantsInFile(t, file, "long-enough")
	if err != nil || bareErr != nil || quoted.TokenID != bare.TokenID || quoted.Identity != bare.Identity {
		t.Errorf("got %+v, %v and %+v, %v, want one key", quoted, err, bare, bareErr)
	}
	// A file that lists both forms has two keys, and the quoted one has the same ID as above.
	const both = file + "\nlong-enough b publish"
	if g, err := grantsInFile(t, both, `"long-enough"`); err != nil || g.TokenID != quoted.TokenID || g.Allows("b", auth.Publish) {
		t.Errorf("quoted: got %+v, %v", g, err)
	}
	if g, err := grantsInFile(t, both, "long-enough"); err != nil || g.TokenID == quoted.TokenID || g.Allows("a", auth.Publish) {
		t.Errorf("bare: got %+v, %v", g, err)
	}
	for _, weak := range []string{"seven-7", "undefined"} {
		if _, err := grantsInFile(t, `"`+weak+`" a publish`, weak); err == nil {
			t.Errorf("%s works without its quotes", weak)
		}
	}
}

func TestCommentsInTokenLines(t *testing.T) {
	for line, name := range map[string]string{
		"long#enough a publish#,admin":            "",
		"long#enough a publish, # admin":          "",
		"long#enough a publish # name=Ann":        "",
		"long#enough a publish name=Cam #2 # old": "Cam #2",
		"long#enough a publish Name = 'Ann, Bo'":  "Ann, Bo",
	} {
		g, err := grantsInFile(t, line, "long#enough")
		if err != nil || g.Name != name || !g.Allows("a", auth.Publish) || g.Allows("a", auth.Admin) {
			t.Errorf("%s: got %+v, %v, want publish and the name %q", line, g, err, name)
		}
	}
}

func TestSemicolonCommentGrantsNothing(t *testing.T) {
	for _, line := range []string{"long-enough a publish ; admin", "long-enough a publish\t;admin", "long-enough a ;* publish"} {
		if _, err := auth.ParseTokens(strings.NewReader(line)); err == nil || !strings.Contains(err.Error(), "comment after #") {
			t.Errorf("%s: got %v, want an error that explains comments", line, err)
		}
	}
}

func TestSecretIsSignedAsSaved(t *testing.T) {
	const file = "# comment\n" + secret + " "
	token, err := keys(t, file).Mint(auth.Claims{Identity: "a", Rooms: []auth.Pattern{"a"}, Can: []auth.Grant{auth.Publish}, Expires: time.Now().Add(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := jwt.Parse(token, func(*jwt.Token) (any, error) { return []byte(file), nil }); err != nil {
		t.Errorf("a node that uses the exact bytes: %v", err)
	}
}

func TestShortTextIsNotASecret(t *testing.T) {
	for _, short := range []string{"", secret[:31]} {
		k := keys(t, "# a comment that makes the file long enough\n"+short+"\n")
		if _, err := k.Verify(t.Context(), sign(t, "HS256", []byte(short), nil, good())); err == nil || k.Warning() == "" {
			t.Errorf("%q: got %v and warning %q, want a refusal and a warning", short, err, k.Warning())
		}
	}
}

func TestCommentsDoNotHideAPublicKey(t *testing.T) {
	body := strings.ReplaceAll(strings.Split(publicPEM(t, signers()["ES256"].Public()), "-----")[2], "\n", "")
	if _, err := auth.ParseKeys([]byte(body[:8] + "\n# one\n" + body[8:64] + "\n# two\n" + body[64:])); err == nil {
		t.Error("the key became a secret")
	}
}
