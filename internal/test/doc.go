// Package test groups the support for tests, and the tests of whole nodes: integration in
// one process, simulation under random faults, and e2e with the binary and real clients. They
// may import anything. Only tests and the public test packages may import them.
package test
