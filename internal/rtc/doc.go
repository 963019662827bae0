// Package rtc groups the packages that carry media by WebRTC: session handles connections,
// sfu handles packets, and the others serve these two.
package rtc
