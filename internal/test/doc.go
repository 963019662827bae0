// Package test groups the support for tests that needs no node. Only tests and other such
// support may import it. The tests of whole nodes are in gateway/test.
package test
