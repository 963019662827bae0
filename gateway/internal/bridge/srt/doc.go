// Package srt receives and sends MPEG-TS over SRT in live mode (draft-sharabayko-srt-01).
//
// It uses the packet formats, encryption and SYN cookies of gosrt, but not its connections. Those
// open their own sockets, and hold every packet for the whole latency.
//
// Packets are passed on as soon as they are in order, because viewers have their own jitter
// buffers. The latency only limits the wait for a lost packet.
package srt
