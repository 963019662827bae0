// Package analytics follows sessions and rooms, and describes them in analytics events.
//
// The folders below it define, sum and export the events. They may import the groups
// broadcast, media, calls, room, node and base, and the public libraries.
package analytics
