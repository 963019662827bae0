// Package bridge groups the adapters for other protocols than WHIP and WHEP, and defines
// the frames that they exchange. Their streams are ordinary publications and viewers.
package bridge
