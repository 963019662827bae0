package session_test

import (
	"runtime"
)

// usage returns the heap and stack memory in use.
func usage() int64 {
	runtime.GC()
	runtime.GC() // frees what sync.Pools kept through the first
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc + m.StackInuse)
}
