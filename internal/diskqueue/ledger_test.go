package diskqueue

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// Random changes and rollbacks leave the same charges and the same largest accounts as in a
// slice.
func TestLedgerMatchesModel(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	var l Ledger
	var model []Charge
	unused := random.Perm(20_000)
	for round := range 400 {
		var journal Journal
		before := slices.Clone(model)
		for range random.IntN(40) {
			if grows := round/50%2 == 0; len(model) == 0 || random.IntN(4) > 0 == grows {
				c := Charge{fmt.Sprint(random.IntN(4)), uint64(unused[0]), random.Int64N(100)}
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
	var total, mostBytes int64
	var mostCharges int
	for _, c := range model {
		charges[c.Account] = append(charges[c.Account], c)
		bytes[c.Account] += c.Size
		total += c.Size
		mostBytes, mostCharges = max(mostBytes, bytes[c.Account]), max(mostCharges, len(charges[c.Account]))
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
	oldest, newest, size := l.Largest(ByBytes)
	if want := charges[oldest.Account]; size != mostBytes || oldest != want[0] || newest != want[len(want)-1] {
		t.Fatalf("got %v to %v with %d bytes, want an account of %d", oldest, newest, size, mostBytes)
	}
	if oldest, _, _ = l.Largest(ByCount); len(charges[oldest.Account]) != mostCharges {
		t.Fatalf("got an account of %d charges, want %d", len(charges[oldest.Account]), mostCharges)
	}
}
