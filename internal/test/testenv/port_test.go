package testenv

import "testing"

func TestFreeAddressesDiffer(t *testing.T) {
	seen := map[string]bool{}
	for range 200 {
		address := FreeAddress(t)
		if seen[address] {
			t.Fatalf("got %s twice", address)
		}
		seen[address] = true
	}
}
