// Package greedy tests that no caller can exhaust a node, and that the memory ledger explains the
// heap. Each seed generates one greedy caller, and runs it against a node in a process of its
// own, while a normal publisher and viewer use another room:
//
//	go test -tags=e2e ./gateway/test/greedy -v -run TestSeeds -seeds 1-100
//
// The race detector is excluded, because its shadow memory does not fit the node's limit.
package greedy
