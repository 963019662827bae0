package cluster

import (
	"fmt"
	"slices"
	"testing"
)

// A member that looks for the leader greets every voter, and a limited number of other nodes.
func TestGreetingsAreLimited(t *testing.T) {
	var members []Member
	d := &discovery{view: &clusterView{voter: "self", machine: &machine{}}, voters: func() []string { return []string{"17", "80"} }}
	d.bootstrapState = &bootstrapState{}
	for i := range 100 {
		members = append(members, Member{Node: fmt.Sprint(i), Address: fmt.Sprint("127.0.0.1:", 7000+i)})
		d.join = append(d.join, members[i].Address)
	}
	d.view.machine.members.Store(new([]Member))
	if got, _ := d.candidateAddresses(t.Context()); len(got) != len(d.join) {
		t.Errorf("a new node: got %d addresses, want all %d", len(got), len(d.join))
	}
	d.view.machine.members.Store(&members)
	got, _ := d.candidateAddresses(t.Context())
	if len(got) > 2*maxGreetedMembers || !slices.Contains(got, d.join[17]) || !slices.Contains(got, d.join[80]) {
		t.Errorf("got %v, want both voters among at most %d", got, 2*maxGreetedMembers)
	}
}
