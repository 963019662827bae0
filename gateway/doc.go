// Package gateway configures, wires, starts and stops one node.
//
// [Config] is the single source of every setting. The flags, the environment variables,
// the keys of the configuration file and docs/reference/configuration.md all derive from its tags.
//
// [Gateway] owns the node's components, which live in internal packages, and has no logic
// of its own: wire.go creates them, routes.go connects them to the HTTP API, and run.go
// runs and stops them. ARCHITECTURE.md describes each of them.
package gateway
