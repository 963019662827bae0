// Package bridge groups the adapters for other protocols than WHIP and WHEP, and defines
// the frames that they exchange. Their streams are ordinary publications and viewers.
//
// The packages of the group may import the groups analytics, broadcast, media, calls, room, node and
// base, and the public libraries.
package bridge
