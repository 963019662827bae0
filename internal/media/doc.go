// Package media groups the formats of packets, frames and files. They know nothing of connections or rooms.
package media
