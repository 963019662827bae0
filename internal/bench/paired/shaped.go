package main

import "strconv"

// shapeLoopback is a shell script that limits the loopback interface to the rate in $0,
// and then runs its arguments.
const shapeLoopback = `PATH=$PATH:/usr/sbin:/sbin
ip link set lo up mtu 1500 && tc qdisc add dev lo root tbf rate "$0" burst 128k latency 300ms && exec "$@"`

// onShapedLink returns a command line that runs command in a new network namespace, whose
// only link has the given rate. It needs no privileges, and keeps the process ID.
func onShapedLink(rate string, command []string) []string {
	return append([]string{"unshare", "--user", "--map-root-user", "--net", "sh", "-c", shapeLoopback, rate}, command...)
}

// besideProcess returns a command line that runs command in the namespace that
// onShapedLink created for a process.
func besideProcess(pid int, command []string) []string {
	return append([]string{"nsenter", "--target", strconv.Itoa(pid), "--user", "--net", "--preserve-credentials"}, command...)
}
