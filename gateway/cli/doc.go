// Package cli parses the command line of sluice and runs its subcommands.
//
// It is the top of internal/: only main imports it, and it may import every group but test.
package cli
