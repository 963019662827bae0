package diskqueue

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// Random changes and rollbacks leave the same charges and the same largest accounts as in a
// slice.
func TestLedgerMatchesModel(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	groups := []string{"", "", "a", "a", "b", "b"} // by account
	var l Ledger
	var model []Charge
	unused := random.Perm(20_000)
	for round := range 400 {
		var journal Journal
		before := slices.Clone(model)
		for range random.IntN(40) {
			if grows := round/50%2 == 0; len(model) == 0 || random.IntN(4) > 0 == grows {
				account := random.IntN(len(groups))
				c := Charge{fmt.Sprint(account), uint64(unused[0]), random.Int64N(100), groups[account]}
				unused, model = unused[1:], append(model, c)
				journal.Add(&l, c)
			} else {
				at := random.IntN(len(model))
				journal.Remove(&l, model[at])
				journal.Remove(&l, model[at]) // has no effect
				model = slices.Delete(model, at, at+1)
			}
		}
		if random.IntN(3) == 0 {
			journal.Rollback()
			model = before
		}
		checkLedger(t, &l, model)
	}
}

func checkLedger(t *testing.T, l *Ledger, model []Charge) {
	t.Helper()
	slices.SortFunc(model, func(a, b Charge) int { return cmp.Compare(a.Seq, b.Seq) })
	charges, bytes := map[string][]Charge{}, map[string]int64{}
	var total int64
	for _, c := range model {
		charges[c.Account] = append(charges[c.Account], c)
		bytes[c.Account] += c.Size
		total += c.Size
	}
	accounts := l.Accounts()
	if l.Len() != len(model) || l.Bytes() != total || len(accounts) != len(charges) {
		t.Fatalf("got %d charges of %d bytes in %d accounts, want %d, %d and %d", l.Len(), l.Bytes(), len(accounts), len(model), total, len(charges))
	}
	for i, got := range accounts {
		name := got[0].Account
		if !slices.Equal(got, charges[name]) || i > 0 && bytes[accounts[i-1][0].Account] > bytes[name] {
			t.Fatalf("account %d: got %v, want %v after the smaller ones", i, got, charges[name])
		}
	}
	if len(model) == 0 {
		return
	}
	for m, weigh := range map[Measure]func(Charge) int64{ByBytes: func(c Charge) int64 { return c.Size }, ByCount: func(Charge) int64 { return 1 }} {
		oldest, newest, size := l.Largest(m)
		tops, members := map[string]int64{}, map[string]int64{}
		top := cmp.Or(oldest.Group, oldest.Account)
		for _, c := range model {
			tops[cmp.Or(c.Group, c.Account)] += weigh(c)
			if cmp.Or(c.Group, c.Account) == top {
				members[c.Account] += weigh(c)
			}
		}
		if want := charges[oldest.Account]; oldest != want[0] || newest != want[len(want)-1] || m == ByBytes && size != tops[top] {
			t.Fatalf("got %v to %v with %d bytes, want the ends of %v", oldest, newest, size, want)
		}
		if tops[top] != slices.Max(slices.Collect(maps.Values(tops))) || members[oldest.Account] != slices.Max(slices.Collect(maps.Values(members))) {
			t.Fatalf("measure %d: got %v, want the largest of %v and in it of %v", m, oldest, tops, members)
		}
	}
}

func TestAccountLeavesItsGroup(t *testing.T) {
	var l Ledger
	l.Add(Charge{"show", 1, 5, "viewers"})
	l.Add(Charge{"show", 2, 1, ""})
	l.Add(Charge{"show", 3, 1, "viewers"})
	l.Add(Charge{"a", 4, 4, "viewers"})
	l.Add(Charge{"b", 5, 4, "viewers"})
	if oldest, _, size := l.Largest(ByBytes); oldest.Account != "a" || size != 8 {
		t.Errorf("got %v of %d bytes, want the account a and 8", oldest, size)
	}
}
