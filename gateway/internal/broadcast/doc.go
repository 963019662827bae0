// Package broadcast groups the packages that derive other media from a room's tracks: rungs,
// HLS, mixes and thumbnails.
package broadcast
