// Package rollup sums analytics events by minute and by day, and summarizes those sums.
//
// A [Store] keeps the sums in a bbolt file. [Store.Query] returns a [Partial], which merges with
// those of other nodes and then gives a [Summary]. [Store.Export] and [Store.Import] copy the sums
// of one node to another. ADR 72 explains the design, and layout.go describes the file.
package rollup
