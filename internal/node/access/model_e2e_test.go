//go:build e2e

package access

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func TestAccessFollowsTheModel(t *testing.T) {
	f := newFixture(t)
	for seed := range uint64(40) {
		m := &model{f: f, random: rand.New(rand.NewPCG(seed, 1)), invites: map[string]string{}, banned: map[string]bool{}}
		m.room = cluster.Room{
			Name: fmt.Sprint("seed-", seed), PasswordHash: "first", Members: []string{"ann"},
			Guests: []string{"publish", "subscribe"}, MemberProof: pick(m, ProofName, ProofToken),
		}
		must(f.registry.CreateRoom(t.Context(), cluster.Request{}, m.room))
		m.newJWT("ann")
		for range 50 {
			m.step()
			m.verify()
		}
	}
}
