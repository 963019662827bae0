// Package harness holds what several end-to-end suites share: helpers for the binary, its
// pages in a browser, and ffmpeg. It needs the build tag e2e, and Linux.
package harness
