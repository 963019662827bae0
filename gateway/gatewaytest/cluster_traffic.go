//go:build linux

package gatewaytest
