package cluster

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// Three nodes form a cluster over TLS, one of them by join token. A node with a
// different CA is refused.
func TestNodesWithCertificates(t *testing.T) {
	authority := func() string {
		text, err := link.NewAuthority("test")
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "ca.pem")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	ca := authority()
	nodes := newTestNodes(t, 4)
	members, foreign := nodes[:3], nodes[3]
	for i, s := range nodes {
		cfg := link.IdentityConfig{Node: s.name, CA: ca}
		switch {
		case s == foreign:
			cfg.CA = authority()
		case i == 2:
			issuer, err := link.ReadAuthority(ca)
			if err != nil {
				t.Fatal(err)
			}
			token, _, err := issuer.Token(s.name, time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			cfg = link.IdentityConfig{Node: s.name, TokenFile: filepath.Join(t.TempDir(), "token"), Join: addresses(members[:2]), Dir: t.TempDir()}
			if err := os.WriteFile(cfg.TokenFile, []byte(token), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		id, err := link.LoadIdentity(cfg)
		if err != nil {
			t.Fatal(err)
		}
		log := slog.New(slog.DiscardHandler)
		s.port, err = link.Listen(s.address, id, log)
		if err != nil {
			t.Fatal(err)
		}
		s.Node, err = Open(t.Context(), Config{Node: s.name, Dir: s.dir, Log: log, Port: s.port, Join: addresses(members), Expect: 3})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.stop(t) })
	}
	awaitVoters(t, members, 3)
	_, others := leaderOf(t, members)
	testwait.Eventually(t, "a follower's claim succeeds", func() bool { // load can cause an election
		_, err := others[0].Claim(t.Context(), Request{}, "demo", others[0].name, others[0].Self().Incarnation)
		return err == nil
	})
	select {
	case <-foreign.Ready():
		t.Errorf("a node with a different CA joined: %+v", foreign.Status())
	default:
	}
	if _, err := foreign.port.Dial(link.WithDialTimeout(t.Context(), time.Minute), members[0].address, members[0].name, link.Media); !errors.Is(err, link.ErrOtherAuthority) {
		t.Errorf("a node with a different CA: got %v, want ErrOtherAuthority", err)
	}
}
