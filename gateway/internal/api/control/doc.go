// Package control serves the control API, under /v1. Each resource has its own handler
// type, which lists the components that it uses and returns its routes.
package control
