// Package srt receives and sends MPEG-TS over SRT in live mode (draft-sharabayko-srt-01).
//
// It uses the packet formats, encryption and SYN cookies of gosrt, but not its connections. In
// v0.11.0 those panic on a truncated handshake, repeat no lost handshake, buffer without a limit,
// and do not follow the drift of the sender's clock.
//
// Packets are passed on as soon as they are in order, because viewers have their own jitter
// buffers. The latency only limits the wait for a lost packet.
package srt
