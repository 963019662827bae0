// Package node holds a node's identity, its registry and its readiness, and answers
// questions about cluster members and room owners from the local registry state.
//
// The registry opens before the components that use it. Until they attach
// themselves with Attach and ReportLoad, a Node queues registry changes, refuses
// requests from other nodes and reports itself as full.
//
// The folders below it hold the services that all features use, such as access, limits, TURN
// and calls to other nodes.
package node
