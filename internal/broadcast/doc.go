// Package broadcast groups the packages that derive other media from a room's tracks: rungs,
// HLS, mixes and thumbnails. They may import the groups media, calls, room, node and base, and the
// public libraries.
package broadcast
