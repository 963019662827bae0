package auth

import (
	"strings"
	"testing"
)

// One password in three spellings: NFC, NFD, and half composed, as Vietnamese keyboards type it.
const (
	composed   = "Vi\u1ec7t"
	decomposed = "Vie\u0323\u0302t"
	mixed      = "Vi\u00ea\u0323t"
)

// rawHash hashes the bytes as they are, as the first releases did, but cheaply.
func rawHash(t *testing.T, password string) string {
	t.Helper()
	h := newPHC()
	h.memory, h.passes = 8, 1
	var err error
	h.digest, err = h.compute(t.Context(), password)
	if err != nil {
		t.Fatal(err)
	}
	return h.String()
}

func checkMatch(t *testing.T, hash, set, typed string, want bool) {
	t.Helper()
	if got, err := CheckPassword(t.Context(), hash, typed); got != want || err != nil {
		t.Errorf("set as %+.20q, typed as %+.20q: got %v, %v, want %v", set, typed, got, err, want)
	}
}

func TestPasswordMatchesInEverySpelling(t *testing.T) {
	for _, set := range []string{composed, decomposed, mixed} {
		hash, err := HashPassword(t.Context(), set)
		if err != nil {
			t.Fatal(err)
		}
		for _, typed := range []string{composed, decomposed, mixed} {
			checkMatch(t, hash, set, typed, true)
		}
	}
}

func TestStoredPasswordsStillMatch(t *testing.T) {
	longer := strings.Repeat("\u0958", MaxPassword/3) // normalization doubles its length
	for _, set := range []string{composed, decomposed, mixed, longer, "\xff\u0301"} {
		hash := rawHash(t, set)
		checkMatch(t, hash, set, set, true)
		for _, wrong := range []string{"Viet", "Vi\u00eat", "\uff36i\u1ec7t", longer + "ab"} {
			checkMatch(t, hash, set, wrong, false)
		}
	}
	checkMatch(t, rawHash(t, decomposed), decomposed, composed, true)
}

// An older node of the cluster compares the bytes that the user set.
func TestNormalizedPasswordIsHashedAsGiven(t *testing.T) {
	for _, set := range []string{composed, decomposed} {
		hash, err := HashPassword(t.Context(), set)
		if err != nil {
			t.Fatal(err)
		}
		h, err := parsePHC(hash)
		if err != nil {
			t.Fatal(err)
		}
		if digest, err := h.compute(t.Context(), set); string(digest) != string(h.digest) || err != nil {
			t.Errorf("%+q: got another digest than that of its bytes, %v", set, err)
		}
	}
}
